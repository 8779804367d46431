//! Finds the socket of a daemon's service, connects to it, and decides how far to trust the daemon.
//!
//! A program talks either to the system's corosync or, if `QUORATE_RUN_DIR` is set, to a node of a
//! simulated cluster. Another user could listen at either address, so the client checks who owns
//! the directory and who runs the daemon.

use crate::error::Error;
use crate::sys::{self, Address};
use std::ffi::{CStr, OsString};
use std::fs;
use std::io::{self, Write as _};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

/// The environment variable that names the directory of a simulated node's sockets.
const RUN_DIR: &str = "QUORATE_RUN_DIR";

/// If this file exists, libqb uses sockets in the file system instead of abstract sockets.
const FORCE_FILESYSTEM: &CStr = c"/etc/libqb/force-filesystem-sockets";

/// libqb's directories for sockets in the file system: upstream's default, then Debian's.
const FILESYSTEM_DIRS: &[&str] = &["/var/run", "/tmp"];

/// A library service of the corosync daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// The configuration map: corosync's key-value store of settings and statistics.
    Cmap,
    /// Administration of the daemon: link status, reloading the configuration, and shutdown.
    Cfg,
    /// Closed process groups: ordered multicast among the processes of a cluster.
    Cpg,
    /// The quorum state and the membership, independent of the quorum provider.
    Quorum,
    /// The quorum provider that counts votes.
    VoteQuorum,
}

impl Service {
    /// Returns the name of the service's socket.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cmap => "cmap",
            Self::Cfg => "cfg",
            Self::Cpg => "cpg",
            Self::Quorum => "quorum",
            Self::VoteQuorum => "votequorum",
        }
    }
}

/// The kind of daemon that a client is connected to, which decides how far the client trusts it.
///
/// A daemon can truncate the files of a ring, and an access to their mapping then raises SIGBUS.
/// Root and the program's own user could end the program anyway, so the client maps the rings of
/// their daemons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Daemon {
    /// The system's corosync, which runs as root.
    System,
    /// A daemon that the client treats as a node of a simulated cluster. It runs as the program's
    /// own user, or as root with its sockets in `QUORATE_RUN_DIR`.
    MaybeSimulated,
    /// A daemon whose user the client cannot determine, and whose files it does not map. This
    /// happens in a rootless container, where the kernel reports the same id for the machine's root
    /// and for all other users. It also happens if a sandbox refuses to set `SO_PASSCRED` on a
    /// socket in `QUORATE_RUN_DIR`.
    UnknownUser,
}

/// Where a client finds the sockets of its daemon, which is the system's corosync or a node of a
/// simulated cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// The abstract sockets of the corosync of this network namespace.
    Corosync,
    /// The system's corosync, with sockets in the file system. The directories are tried in order.
    Filesystem(&'static [&'static str]),
    /// A node of a simulated cluster, whose sockets are in this directory.
    RunDir(PathBuf),
}

impl Endpoint {
    /// Returns the simulated node that `QUORATE_RUN_DIR` names, or the system's corosync if the
    /// variable is not set or this is a set-user-ID program.
    pub fn from_environment() -> Self {
        Self::with_run_dir(std::env::var_os(RUN_DIR))
    }

    /// Chooses the address like [`Self::from_environment`], from a value of `QUORATE_RUN_DIR` that
    /// the caller has read.
    pub fn with_run_dir(run_dir: Option<OsString>) -> Self {
        let run_dir = run_dir.filter(|dir| !dir.is_empty());
        let filesystem = sys::stat(FORCE_FILESYSTEM).is_some();
        Self::choose(run_dir, sys::is_privileged(), filesystem)
    }

    fn choose(run_dir: Option<OsString>, is_privileged: bool, filesystem: bool) -> Self {
        match run_dir {
            Some(dir) if !is_privileged => Self::RunDir(dir.into()),
            _ if filesystem => Self::Filesystem(FILESYSTEM_DIRS),
            _ => Self::Corosync,
        }
    }

    pub(crate) fn is_system(&self) -> bool {
        matches!(self, Self::Corosync | Self::Filesystem(_))
    }

    /// Returns whether the other services that this process can reach, such as Pacemaker, belong to
    /// the node to which `socket` is connected. A simulated node has its own only if it is private.
    #[doc(hidden)]
    pub fn is_local_machine(&self, socket: BorrowedFd<'_>) -> bool {
        let directories = match self {
            // The simulator is invisible only from within the node's namespaces.
            Self::RunDir(directory) => {
                return directory.join("namespaces").exists()
                    && sys::peer(socket).is_ok_and(|peer| peer.pid == 0);
            }
            Self::Corosync => &[][..],
            Self::Filesystem(directories) => directories,
        };
        // The preload library also redirects a program that has cleared its environment.
        let copy = socket.try_clone_to_owned().map(UnixStream::from);
        copy.and_then(|it| it.peer_addr()).is_ok_and(|address| {
            let parent = address.as_pathname().and_then(Path::parent);
            parent.is_none_or(|parent| directories.iter().any(|it| parent == Path::new(it)))
        })
    }

    /// Classifies a daemon by its user id and by whether it listens at the address of the system's
    /// corosync (`is_system`), and rejects a daemon of another user. The check is needed because
    /// any user can listen on corosync's abstract socket while corosync is down. `uid` is `None` if
    /// the client could not learn the user, as when a sandbox refuses to set `SO_PASSCRED`.
    pub(crate) fn classify(is_system: bool, uid: Option<u32>) -> Result<Daemon, Error> {
        match (is_system, uid) {
            (true, None | Some(0)) => Ok(Daemon::System),
            (false, None) => Ok(Daemon::UnknownUser),
            // This comes first, because the program itself can have the id of all unmapped users.
            (_, Some(uid @ 1..)) if may_be_root(uid) => Ok(Daemon::UnknownUser),
            (_, Some(uid)) if is_trusted_owner(uid) => Ok(Daemon::MaybeSimulated),
            _ => Err(Error::Untrusted("the socket is served by another user")),
        }
    }

    /// Returns a non-blocking stream socket that is connected to the service at this address.
    pub(crate) fn connect(&self, service: Service) -> Result<OwnedFd, Error> {
        match self {
            Self::Corosync => {
                let socket = sys::unix_socket(libc::SOCK_STREAM)?;
                let name = Address::abstract_name(service.name().as_bytes())?;
                sys::connect(socket.as_fd(), &name)?;
                Ok(socket)
            }
            Self::Filesystem(dirs) => {
                // Return the first success or the last failure. This value stays only if `dirs` is
                // empty.
                let mut last = Err(Error::Disconnected);
                for dir in *dirs {
                    last = connect_in(Path::new(dir), service);
                    if last.is_ok() {
                        break;
                    }
                }
                last
            }
            Self::RunDir(dir) => {
                let connected = check_run_dir(dir).and_then(|()| connect_in(dir, service));
                connected.map_err(|error| match error.errno() {
                    // The daemon is down. Report that as the kernel does for an abstract socket.
                    Some(libc::ENOENT) => {
                        let refused = io::Error::from_raw_os_error(libc::ECONNREFUSED);
                        Error::system(crate::error::CONNECT, refused)
                    }
                    _ => error,
                })
            }
        }
    }
}

fn connect_in(dir: &Path, service: Service) -> Result<OwnedFd, Error> {
    let socket = sys::unix_socket(libc::SOCK_STREAM)?;
    let path = try_concat(&[dir.as_os_str().as_bytes(), b"/", service.name().as_bytes()])?;
    match Address::path(&path) {
        Ok(address) => sys::connect(socket.as_fd(), &address)?,
        // The path is too long for a socket address, so name the directory by a descriptor.
        Err(_) => {
            let handle = fs::File::open(dir).map_err(|e| Error::system("open", e))?;
            // The path is formatted on the stack, because an allocation could fail.
            let mut short = io::Cursor::new([0; 64]);
            let (number, name) = (handle.as_raw_fd(), service.name());
            write!(short, "/proc/self/fd/{number}/{name}").map_err(|e| Error::system("open", e))?;
            let used = short.position() as usize;
            sys::connect(socket.as_fd(), &Address::path(&short.get_ref()[..used])?)?;
        }
    }
    Ok(socket)
}

/// Concatenates byte strings. Unlike `concat`, this fails instead of aborting if memory is out.
pub(crate) fn try_concat(parts: &[&[u8]]) -> Result<Vec<u8>, Error> {
    let mut whole = Vec::new();
    let len = parts.iter().map(|part| part.len()).sum();
    whole.try_reserve_exact(len).map_err(|_| Error::NoMemory)?;
    parts.iter().for_each(|part| whole.extend_from_slice(part));
    Ok(whole)
}

/// Checks that only the program's user or root can create a socket in `dir`, the directory that
/// `QUORATE_RUN_DIR` names. Another user could otherwise pose as the daemon.
fn check_run_dir(dir: &Path) -> Result<(), Error> {
    let meta = fs::metadata(dir).map_err(|e| Error::system("stat", e))?;
    if !meta.is_dir() {
        return Err(Error::Untrusted("QUORATE_RUN_DIR is not a directory"));
    }
    if !is_trusted_owner(meta.uid()) && !may_be_root(meta.uid()) {
        return Err(Error::Untrusted("QUORATE_RUN_DIR belongs to another user"));
    }
    // These are the write permissions of the group and of others.
    if meta.mode() & 0o022 != 0 {
        return Err(Error::Untrusted("QUORATE_RUN_DIR can be written by others"));
    }
    Ok(())
}

/// Returns whether `uid` is root or the program's effective user.
pub(crate) fn is_trusted_owner(uid: u32) -> bool {
    uid == 0 || uid == sys::effective_uid()
}

/// Returns whether `uid` is the id under which this process sees the machine's root user. In a user
/// namespace that does not map root, that is the overflow id instead of 0.
///
/// The function compares `uid` with the owners of `/proc` and `/dev/shm`, which belong to root. A
/// sandbox may lack `/proc`, but it must have corosync's `/dev/shm`. `/proc/self/uid_map` does not
/// help, because it describes only the innermost of nested namespaces.
fn may_be_root(uid: u32) -> bool {
    let has_owner = |path| sys::stat(path).is_some_and(|status| status.st_uid == uid);
    [c"/proc", c"/dev/shm"].into_iter().any(has_owner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn run_dir_is_ignored_with_raised_rights() {
        let dir = || Some(OsString::from("/run/x"));
        assert_eq!(
            Endpoint::choose(dir(), false, false),
            Endpoint::RunDir("/run/x".into())
        );
        assert_eq!(Endpoint::choose(dir(), true, false), Endpoint::Corosync);
        assert_eq!(Endpoint::choose(None, false, false), Endpoint::Corosync);
        assert_matches!(Endpoint::choose(dir(), true, true), Endpoint::Filesystem(_));
    }

    #[test]
    fn only_daemon_of_root_at_system_address_is_system() {
        let places = [
            Endpoint::Corosync,
            Endpoint::Filesystem(FILESYSTEM_DIRS),
            Endpoint::RunDir("/run/x".into()),
        ];
        let by = |uid| {
            let daemons = places
                .each_ref()
                .map(|place| Endpoint::classify(place.is_system(), uid));
            daemons.map(Result::ok)
        };
        let [system, simulated, unknown] =
            [Daemon::System, Daemon::MaybeSimulated, Daemon::UnknownUser].map(Some);
        assert_eq!(by(Some(0)), [system, system, simulated]);
        assert_eq!(by(None), [system, system, unknown]);
        assert_eq!(by(Some(sys::effective_uid() + 1)), [None; 3]);
    }

    #[test]
    fn directory_writable_by_others_is_untrusted() {
        let error = Endpoint::RunDir("/tmp".into())
            .connect(Service::VoteQuorum)
            .unwrap_err();
        assert_matches!(error, Error::Untrusted(_), "{error}");
    }
}
