//! Lays out the file system of a private node. A node is private if it has `private` paths or
//! users, or real daemons.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_machines::{Disk, Machine};
use quorate_preload_protocol::programs::{DEBTS, LIBRARY, NAMESPACES, PUBLIC};
use quorate_preload_protocol::{PAGE, SOCKET, ledger, reports, tcp};
use quorate_scenario::Private;
use quorate_spawn::{cache, preload};

/// The socket in a private node's directory that is mounted as the node's `/dev/log`.
pub(crate) const SYSLOG: &str = "syslog";

/// The path of Quorate's fence agent on a node. Pacemaker looks for fence agents only in
/// `/usr/sbin`.
const FENCE_AGENT: &str = "/usr/sbin/fence_quorate";

/// Sets up the files and the mounts of a node, including its fence agent and its `/dev/log`.
/// `private` lists the paths and users that the node has for itself. `directory` stores the node's
/// files, and `run_dir` contains its sockets.
pub(crate) fn machine(
    private: &Private,
    hostname: String,
    directory: &Path,
    run_dir: &Path,
) -> io::Result<Machine> {
    let command = std::env::current_exe()?;
    let quoted = shlex::bytes::try_quote(command.as_os_str().as_bytes()).unwrap_or_default();
    // The fence agent is a script that calls `quorate fence`.
    let agent = [b"#!/bin/sh\nexec ", &*quoted, b" fence \"$@\"\n"].concat();
    let mut disk = Disk::new(directory, &private.paths)?;
    disk.add_accounts(&private.users)?;
    disk.add_file(FENCE_AGENT.as_ref(), &agent, 0o755)?;
    disk.share(run_dir.join(SYSLOG), "/dev/log".as_ref());
    // The node needs the preload library as a file, because the copy in memory is out of reach from
    // another PID namespace.
    let library = preload::lasting_library().map_err(io::Error::other)?;
    // `kept` lists the paths of this machine that have to stay visible on the node.
    let mut kept = vec![command, library];
    // Keep the cache visible on the node, because it contains the client libraries that the command
    // has unpacked.
    if let Ok(cached) = cache::lasting_file(LIBRARY) {
        kept.extend(cached.parent().map(Path::to_owned));
    }
    kept.extend(std::env::current_dir());
    kept.extend(
        [directory, run_dir]
            .iter()
            .filter_map(|own| own.parent())
            .map(Into::into),
    );
    kept.retain(|path| path.exists());
    Ok(Machine::new(hostname, disk, kept, run_dir.join(NAMESPACES)))
}

/// Makes the files that the preload library needs in the directory `cluster` appear in [`PUBLIC`].
pub(crate) fn share_clock(disk: &mut Disk, cluster: &Path) {
    let public = Path::new(OsStr::from_bytes(PUBLIC.to_bytes()));
    let clock = [PAGE, SOCKET, DEBTS, ledger::LEDGER, ledger::OVERFLOW];
    for name in clock
        .into_iter()
        .chain([reports::REPORTS, reports::ADDRESSES, tcp::TIMEOUTS])
    {
        // At the real pace there is no clock.
        if cluster.join(name).exists() {
            disk.share(cluster.join(name), &public.join(name));
        }
    }
}
