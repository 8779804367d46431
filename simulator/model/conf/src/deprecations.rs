//! Finds the settings that corosync 3.1.7 accepts, but that are deprecated or that corosync 3.2.0
//! refuses. Such a file may stop working at the next upgrade.

use std::time::Duration;

use crate::ClusterConfig;
use crate::advice::Advice;
use crate::keys::Keys;
use crate::parser::Setting;
use crate::totem::crypto;

/// Newer releases of knet refuse a ping timeout below the resolution of their timers.
const SHORTEST_PING_TIMEOUT: Duration = Duration::from_millis(200);

/// Returns one note for each key that is deprecated or that corosync 3.2.0 refuses, and notes on
/// encryption and knet's timers.
pub(super) fn notes(config: &ClusterConfig, keys: &Keys, settings: &[Setting]) -> Vec<Advice> {
    let mut notes = Vec::new();
    // Most keys are recognized by their whole path. The keys of `logging` are recognized by their
    // name, because they can stand in its subsections too.
    for setting in settings {
        let path = &setting.path;
        let name = path.rsplit('.').next().unwrap_or_default();
        let (reason, change) = match (&path[..], &setting.value[..]) {
            ("totem.transport", "udpu") => (
                "deprecated; corosync 3.2.0 refuses it unless it is built with --enable-udpu. \
                 With udpu, a node whose firewall also blocks its packets to itself stays quorate, \
                 so exempt the loopback interface when you test a failover",
                "set the transport to knet",
            ),
            ("totem.transport", "udp") => (
                "deprecated; corosync 3.2.0 refuses it unless it is built with --enable-udpu",
                "set it to knet",
            ),
            ("totem.interface.knet_transport", "sctp") => (
                "deprecated; corosync 3.2.0 refuses it if knet or the kernel has no SCTP",
                "set it to udp",
            ),
            ("totem.interface.member.memberaddr", _) => ("deprecated", "use the nodelist"),
            ("totem.ip_dscp", value) if !is_dscp(value) => (
                "corosync 3.2.0 refuses this value",
                "use a number from 0 to 63, or a name such as ef, cs5 or af41",
            ),
            _ if name.is_empty() => (
                "corosync 3.2.0 refuses a key without a name",
                "remove the line",
            ),
            _ if path.starts_with("totem.interface.member.")
                || path.starts_with("uidgid.") && path.matches('.').count() > 1 =>
            {
                (
                    "corosync 3.2.0 refuses a section in this place",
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
                "corosync 3.2.0 refuses a cluster without encryption unless it is built with --enable-unencrypted"
            }
            None => {
                "the cluster is not encrypted; corosync 3.2.0 encrypts by default, and does not start without a key"
            }
        };
        let change = "turn encryption on, with a key from corosync-keygen";
        notes.push(Advice::new(off.unwrap_or("totem.secauth"), reason, change));
    }
    notes.extend(note_on_pings(config));
    notes
}

/// Corosync 3.1.7 only logs that knet has refused a link's timers, and 3.2.0 exits.
fn note_on_pings(config: &ClusterConfig) -> Option<Advice> {
    let (link, pings) = (config.links().into_iter())
        .filter_map(|link| Some((link, config.pings(link)?)))
        .find(|(_, pings)| pings.timeout < SHORTEST_PING_TIMEOUT)?;
    let reason = format!(
        "the ping timeout of link {link} is {} ms; corosync 3.2.0 does not start with less than \
         200 ms if knet is 1.27 or later",
        pings.timeout.as_millis()
    );
    let key = format!("totem.interface.{link}.knet_ping_timeout");
    Some(Advice::new(&key, reason, "set it to 200 or more"))
}

/// Returns whether `value` names a class of traffic, or is the number of one as C writes it.
fn is_dscp(value: &str) -> bool {
    let number = match value.as_bytes() {
        b"" | b"ef" | [b'c', b's', b'0'..=b'7'] | [b'a', b'f', b'1'..=b'4', b'1'..=b'3'] => {
            return true;
        }
        [b'0', b'x' | b'X', ..] => u8::from_str_radix(&value[2..], 16),
        [b'0', ..] => u8::from_str_radix(value, 8),
        _ => value.parse(),
    };
    number.is_ok_and(|number| number < 64)
}
