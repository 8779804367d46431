//! Keeps programs under test from connecting to a real corosync that runs on this machine.
//!
//! The preload library redirects a program's connections to its simulated node, but it cannot be
//! loaded into every program, such as a static one. So the kernel enforces the separation too.
//! Corosync normally listens on abstract sockets, and Landlock's scope for abstract sockets (Linux
//! 6.12) refuses connections to sockets that were created outside the confined process and its
//! descendants.

use std::sync::atomic::{AtomicBool, Ordering};

use landlock::{
    CompatLevel, Compatible as _, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError,
    Scope,
};
use quorate_preload_protocol::programs::{SERVICES, SOCKET_DIRECTORIES};

static HAS_NO_NEW_PRIVILEGES: AtomicBool = AtomicBool::new(false);

/// The kind of Unix sockets on which the machine's real corosync listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sockets {
    /// Sockets in the abstract namespace, from which Landlock can shut programs out.
    Abstract,
    /// Sockets in the file system, which [`restrict`] cannot block.
    Files,
}

/// Returns the kind of sockets on which a real corosync listens on this machine, or `None` if none
/// is found. Does not connect to the sockets.
pub fn corosync() -> Option<Sockets> {
    let table = std::fs::read("/proc/net/unix").ok()?;
    find_listeners(&String::from_utf8_lossy(&table))
}

/// Looks for corosync's listening sockets in `table`, the content of `/proc/net/unix`. If there are
/// sockets of both kinds, returns [`Sockets::Files`].
///
/// ```text
/// Num       RefCount Protocol Flags    Type St Inode Path
/// 00000000: 00000002 00000000 00010000 0001 01 77    @cmap@@@@
/// ```
fn find_listeners(table: &str) -> Option<Sockets> {
    const ACCEPTS_CONNECTIONS: &str = "00010000";
    let sockets = table.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        // The flags are the fourth column, and the path is the eighth.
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

/// Forbids this thread and its future children to connect to abstract sockets that other processes
/// have created. Fails if the kernel does not support that.
pub fn restrict() -> Result<(), RulesetError> {
    let restrict = |no_new_privileges| {
        let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
        let ruleset = ruleset.scope(Scope::AbstractUnixSocket)?.create()?;
        ruleset.no_new_privs(no_new_privileges).restrict_self()?;
        HAS_NO_NEW_PRIVILEGES.store(no_new_privileges, Ordering::Relaxed);
        Ok(())
    };
    // The kernel requires `no_new_privs` unless the process has CAP_SYS_ADMIN. Try without the flag
    // first, because it disables set-user-ID programs.
    restrict(false).or_else(|_: RulesetError| restrict(true))
}

/// Returns whether [`restrict`] had to set `no_new_privs`, which keeps set-user-ID programs from
/// gaining privileges.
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
            assert_eq!(find_listeners(&line(flags, path)), expected, "{path}");
        }
    }
}
