//! The server's listening sockets, one for each service of each node.
//!
//! A socket can be paused, together with its connections. The server then reads nothing from these
//! clients, which simulates a hung daemon.

use super::{ListenerId, Server};
use crate::endpoint::{Service, is_trusted_owner};
use crate::error::Error;
use crate::sys;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Instant;

#[derive(Debug)]
pub(super) struct Listener {
    pub(super) service: Service,
    socket: UnixListener,
    path: PathBuf,
    /// The device and inode numbers of the socket file that this listener has created. The file at
    /// `path` is removed only if they still match, because another server may have replaced it.
    identity: (u64, u64),
    /// A descriptor in reserve. When descriptors run out, closing this one lets the server accept
    /// and refuse a client.
    spare: Option<File>,
}

impl Listener {
    /// Listens on the service's socket in `dir`. Other users must have no access to the directory.
    /// With `open`, other users may traverse the directory (mode 0711) and connect.
    pub(super) fn bind(dir: &Path, service: Service, open: bool) -> Result<Self, Error> {
        // The group and others may never read or write the directory, and traverse it only with
        // `open`.
        let handle = open_private_dir(dir, if open { 0o066 } else { 0o077 })?;
        let path = dir.join(service.name());
        remove_stale(&path)?;
        let socket = match UnixListener::bind(&path) {
            // The path is longer than `sun_path`: bind through the directory's descriptor.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => UnixListener::bind(
                format!("/proc/self/fd/{}/{}", handle.as_raw_fd(), service.name()),
            ),
            bound => bound,
        }
        .map_err(|e| Error::system("bind", e))?;
        let meta = fs::symlink_metadata(&path).map_err(|e| Error::system("stat", e))?;
        if open {
            let all = fs::Permissions::from_mode(0o666);
            fs::set_permissions(&path, all).map_err(|e| Error::system("chmod", e))?;
        }
        let listener = Self {
            service,
            socket,
            path,
            identity: (meta.dev(), meta.ino()),
            spare: open_spare(),
        };
        listener
            .socket
            .set_nonblocking(true)
            .map_err(|e| Error::system("fcntl", e))?;
        // Accepted sockets inherit the option, so that data sent before accept carries credentials.
        sys::set_option(listener.socket.as_fd(), libc::SO_PASSCRED, 1)?;
        Ok(listener)
    }

    /// Accepts the next client, or returns an errno. The client's socket is in blocking mode, so
    /// every call on that socket passes `MSG_DONTWAIT`.
    pub(super) fn accept(&mut self) -> Result<UnixStream, i32> {
        loop {
            match self.socket.accept() {
                Ok((stream, _)) => return Ok(stream),
                Err(error) => match error.raw_os_error().unwrap_or(libc::EIO) {
                    libc::EINTR | libc::ECONNABORTED => {}
                    errno @ (libc::EMFILE | libc::ENFILE) => {
                        self.refuse_one();
                        return Err(errno);
                    }
                    errno => return Err(errno),
                },
            }
        }
    }

    /// Turns away one waiting client when the process has run out of descriptors: closes the spare
    /// descriptor, accepts the client, and closes its socket at once. Otherwise epoll would report
    /// the waiting client forever.
    fn refuse_one(&mut self) {
        if self.spare.take().is_some() {
            let _ = self.socket.accept();
        }
        self.spare = open_spare();
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let ours = fs::symlink_metadata(&self.path)
            .is_ok_and(|meta| (meta.dev(), meta.ino()) == self.identity);
        if ours {
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn open_spare() -> Option<File> {
    File::open("/dev/null").ok()
}

/// Opens a directory, and checks that it belongs to this user or root and has none of the
/// permission bits in `forbidden_mode`.
fn open_private_dir(dir: &Path, forbidden_mode: u32) -> Result<File, Error> {
    let handle = File::open(dir).map_err(|e| Error::system("open", e))?;
    let meta = handle.metadata().map_err(|e| Error::system("fstat", e))?;
    if !meta.is_dir() {
        return Err(Error::Untrusted("the run directory is not a directory"));
    }
    // Under fakeroot all files appear to belong to root. If the directory really does, bind fails.
    if !is_trusted_owner(meta.uid()) {
        return Err(Error::Untrusted(
            "the run directory belongs to another user",
        ));
    }
    if meta.mode() & forbidden_mode != 0 {
        return Err(Error::Untrusted("the run directory is open to other users"));
    }
    Ok(handle)
}

/// Removes the socket file that a dead server has left at `path`. Fails if a server still listens
/// there, or if the file is not a socket.
fn remove_stale(path: &Path) -> Result<(), Error> {
    let Ok(meta) = fs::symlink_metadata(path) else {
        return Ok(());
    };
    if !meta.file_type().is_socket() {
        return Err(Error::Untrusted("a file is in the place of a socket"));
    }
    match UnixStream::connect(path) {
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
            fs::remove_file(path).map_err(|e| Error::system("unlink", e))
        }
        _ => {
            let in_use = io::Error::from_raw_os_error(libc::EADDRINUSE);
            Err(Error::system("bind", in_use))
        }
    }
}

impl Server {
    /// Pauses or resumes a listening socket and its connections. Clients of a paused socket can
    /// connect and send requests, which the server reads after it resumes. Replies and events are
    /// still sent.
    ///
    /// # Errors
    ///
    /// Only if the system runs out of memory.
    pub fn set_paused(&mut self, listener: ListenerId, paused: bool) -> Result<(), Error> {
        if paused == self.paused.contains(&listener.0) {
            return Ok(());
        }
        if paused {
            self.paused.insert(listener.0);
            self.pause_listener(listener.0)
        } else {
            self.paused.remove(&listener.0);
            self.resume_listener(listener.0)
        }
    }

    /// Returns whether the server must ignore the socket `id`: a paused listening socket, or a
    /// connection that was made through one. An epoll result from before the pause may still
    /// contain the id.
    pub(super) fn is_paused(&self, id: u64) -> bool {
        let pending = || self.pending.get(id).map(|pending| pending.listener);
        let connection = || self.connections.get(&id).map(|conn| conn.listener);
        // An id that belongs to no client is taken as that of a listening socket.
        let listener = || pending().or_else(connection).unwrap_or(id);
        !self.paused.is_empty() && self.paused.contains(&listener())
    }

    /// Stops polling a listening socket and its connections, and stops the timeouts of their
    /// handshakes.
    fn pause_listener(&mut self, listener: u64) -> Result<(), Error> {
        if let Some(socket) = self.listeners.get(&listener) {
            self.poller.remove(socket.as_fd())?;
        }
        let poller = &self.poller;
        self.pending.set_timers(listener, None, |_, pending| {
            poller.remove(pending.stream.as_fd())
        })?;
        for (id, connection) in &self.connections {
            if connection.listener == listener {
                self.poller.remove(connection.as_fd())?;
                self.readable.remove(id);
            }
        }
        Ok(())
    }

    /// Polls a listening socket and its connections again, and restarts the timeouts of their
    /// handshakes.
    fn resume_listener(&mut self, listener: u64) -> Result<(), Error> {
        if let Some(socket) = self.listeners.get(&listener) {
            self.poller.add(socket.as_fd(), listener)?;
        }
        let poller = &self.poller;
        let now = Some(Instant::now());
        self.pending.set_timers(listener, now, |id, pending| {
            poller.add(pending.stream.as_fd(), id)
        })?;
        for (id, connection) in &self.connections {
            if connection.listener == listener {
                self.poller.add(connection.as_fd(), *id)?;
                // The ring may contain requests whose notification bytes were read already.
                self.readable.insert(*id);
                if self.want_writable.contains(id) {
                    self.poller.set_writable(connection.as_fd(), *id, true)?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::testing::private_dir as fresh_dir;
    use std::assert_matches;

    #[test]
    fn bind_refuses_directory_open_to_others() {
        let dir = fresh_dir("open");
        for mode in [0o755, 0o711, 0o770, 0o702] {
            fs::set_permissions(&dir, fs::Permissions::from_mode(mode)).unwrap();
            let error = Listener::bind(&dir, Service::Cmap, false).unwrap_err();
            assert_matches!(error, Error::Untrusted(_), "{mode:o}: {error}");
        }
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn bind_for_all_users_accepts_only_mode_0711() {
        let dir = fresh_dir("passed");
        for (mode, good) in [(0o711, true), (0o700, true), (0o755, false), (0o713, false)] {
            fs::set_permissions(&dir, fs::Permissions::from_mode(mode)).unwrap();
            let bound = Listener::bind(&dir, Service::Cmap, true);
            assert_eq!(bound.is_ok(), good, "{mode:o}");
        }
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn bind_replaces_only_stale_socket() {
        let dir = fresh_dir("stale");
        let path = dir.join("cmap");
        drop(UnixListener::bind(&path).unwrap());
        let listener = Listener::bind(&dir, Service::Cmap, false).unwrap();
        let error = Listener::bind(&dir, Service::Cmap, false).unwrap_err();
        assert_eq!(error.errno(), Some(libc::EADDRINUSE));
        drop(listener);
        assert!(!path.exists());
        fs::write(&path, b"precious").unwrap();
        let error = Listener::bind(&dir, Service::Cmap, false).unwrap_err();
        assert_matches!(error, Error::Untrusted(_), "{error}");
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn bind_supports_path_longer_than_sun_path() {
        let base = fresh_dir("long");
        let dir = base.join("x".repeat(120));
        fs::create_dir(&dir).unwrap();
        fs::set_permissions(&dir, fs::Permissions::from_mode(0o700)).unwrap();
        let listener = Listener::bind(&dir, Service::Cmap, false).unwrap();
        assert!(dir.join("cmap").exists());
        drop(listener);
        assert!(!dir.join("cmap").exists());
        fs::remove_dir_all(base).unwrap();
    }
}
