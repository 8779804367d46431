//! Finds the settings that corosync 3.1.7 accepts, but that are deprecated or that corosync's main
//! branch refuses. Such a file may stop working at the next upgrade.

use crate::advice::Advice;
use crate::keys::Keys;
use crate::parser::Setting;
use crate::totem::crypto;

/// Returns one note for each key that is deprecated or that corosync's main branch refuses, and a
/// note if the cluster is not encrypted.
pub(super) fn notes(keys: &Keys, settings: &[Setting]) -> Vec<Advice> {
    let mut notes = Vec::new();
    // Most keys are recognized by their whole path. The keys of `logging` are recognized by their
    // name, because they can stand in its subsections too.
    for setting in settings {
        let path = &setting.path;
        let name = path.rsplit('.').next().unwrap_or_default();
        let (reason, change) = match (&path[..], &setting.value[..]) {
            ("totem.transport", "udpu") => (
                "deprecated; corosync's main branch refuses it unless it is built with --enable-udpu. \
                 With udpu, a node whose firewall also blocks its packets to itself stays quorate, \
                 so exempt the loopback interface when you test a failover",
                "set the transport to knet",
            ),
            ("totem.transport", "udp") => (
                "deprecated; corosync's main branch refuses it unless it is built with --enable-udpu",
                "set it to knet",
            ),
            ("totem.interface.knet_transport", "sctp") => (
                "deprecated; corosync's main branch refuses it if knet has no SCTP",
                "set it to udp",
            ),
            ("totem.interface.member.memberaddr", _) => ("deprecated", "use the nodelist"),
            _ if name.is_empty() => (
                "corosync's main branch refuses a key without a name",
                "remove the line",
            ),
            _ if path.starts_with("totem.interface.member.")
                || path.starts_with("uidgid.") && path.matches('.').count() > 1 =>
            {
                (
                    "corosync's main branch refuses a section in this place",
                    "move the key out of it",
                )
            }
            _ if path.starts_with("logging.") && name == "to_file" => {
                ("deprecated", "use to_logfile")
            }
            _ if path.starts_with("logging.") && name == "syslog_level" => {
                ("deprecated", "use syslog_priority")
            }
            _ => continue,
        };
        // A key that occurs several times gets one note, at its first offending line.
        if notes.iter().all(|note: &Advice| note.key != *path) {
            let line = Some(setting.line);
            notes.push(Advice {
                line,
                ..Advice::new(path, reason, change)
            });
        }
    }
    if !crypto::is_encrypted(keys) {
        // Point at the key that turns encryption off explicitly, if there is such a key.
        let is_off = |key: &&str| {
            keys.str(key)
                .is_some_and(|value| value == "none" || key.ends_with("secauth") && value != "on")
        };
        let off = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"]
            .into_iter()
            .find(is_off);
        let reason = match off {
            Some(_) => {
                "corosync's main branch refuses a cluster without encryption unless it is built with --enable-unencrypted"
            }
            None => {
                "the cluster is not encrypted; corosync's main branch encrypts by default, and does not start without a key"
            }
        };
        let change = "turn encryption on, with a key from corosync-keygen";
        notes.push(Advice::new(off.unwrap_or("totem.secauth"), reason, change));
    }
    notes
}
