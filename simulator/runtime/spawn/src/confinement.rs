//! Keeps programs from a corosync that runs on this machine, also those that the preload library cannot be loaded into.
//!
//! Landlock's scope for abstract sockets (Linux 6.12) refuses connections to sockets that were created outside of the
//! confined process and its descendants.

use std::sync::atomic::{AtomicBool, Ordering};

use landlock::{
    CompatLevel, Compatible as _, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError,
    Scope,
};
use quorate_preload_protocol::programs::{SERVICES, SOCKET_DIRECTORIES};

static HAS_NO_NEW_PRIVILEGES: AtomicBool = AtomicBool::new(false);

/// Where the machine's corosync listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sockets {
    /// In the abstract namespace, which Landlock can close.
    Abstract,
    /// In the file system.
    Files,
}

/// Looks for corosync's sockets without connecting to them.
pub fn corosync() -> Option<Sockets> {
    listening(&String::from_utf8_lossy(
        &std::fs::read("/proc/net/unix").ok()?,
    ))
}

fn listening(table: &str) -> Option<Sockets> {
    const ACCEPTS_CONNECTIONS: &str = "00010000";
    let sockets = table.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (flags, path) = (fields.nth(3)?, fields.nth(3)?);
        // The table shows a NUL as '@'.
        let (sockets, name) = match path.strip_prefix('@') {
            Some(name) => (Sockets::Abstract, name.trim_end_matches('@')),
            None => (
                Sockets::Files,
                SOCKET_DIRECTORIES
                    .iter()
                    .find_map(|dir| path.strip_prefix(dir))?,
            ),
        };
        (flags == ACCEPTS_CONNECTIONS && SERVICES.contains(&name)).then_some(sockets)
    });
    sockets.max()
}

/// Confines this thread and its future children. Fails if the kernel cannot.
pub fn restrict() -> Result<(), RulesetError> {
    let restrict = |no_new_privileges| {
        let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
        let ruleset = ruleset.scope(Scope::AbstractUnixSocket)?.create()?;
        ruleset.no_new_privs(no_new_privileges).restrict_self()?;
        HAS_NO_NEW_PRIVILEGES.store(no_new_privileges, Ordering::Relaxed);
        Ok(())
    };
    // The kernel requires the flag unless the process has CAP_SYS_ADMIN.
    restrict(false).or_else(|_: RulesetError| restrict(true))
}

/// Whether confinement keeps set-user-ID programs from gaining privileges.
pub fn withholds_privileges() -> bool {
    HAS_NO_NEW_PRIVILEGES.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listening_finds_only_sockets_of_corosync() {
        let line = |flags, path| format!("00000000: 00000002 00000000 {flags} 0001 01 77 {path}\n");
        for (flags, path, expected) in [
            ("00010000", "@cmap@@@@", Some(Sockets::Abstract)),
            ("00010000", "/var/run/cpg", Some(Sockets::Files)),
            ("00000000", "@cmap@@@@", None),
            ("00010000", "@cmapx@@@", None),
            ("00010000", "/dev/shm/quorate-1-0/node1/cmap", None),
            ("00010000", "", None),
        ] {
            assert_eq!(listening(&line(flags, path)), expected, "{path}");
        }
    }
}
