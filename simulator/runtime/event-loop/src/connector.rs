//! Connects the programs of a served cluster to each other's abstract sockets.
//!
//! Each `quorate exec` confines its program separately, so that the program cannot reach the
//! machine's corosync. But the kernel also keeps separately confined processes from connecting to
//! each other's abstract sockets. The preload library then passes its socket to the cluster's
//! server, which is not confined, and the server connects the socket.
//!
//! The listening program sees the server's process in `SO_PEERCRED`, so only programs of the
//! server's user are served.

use std::io::{self, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

use quorate_ipc::peer_credentials;
use quorate_preload_protocol::programs::{CONNECTOR, SERVICES};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::sockopt::socket_type;
use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendFlags, Shutdown,
    SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, connect, listen, recvmsg, send,
    shutdown, socket_with,
};
use rustix::process::geteuid;

use quorate_schedule::process::{ancestors, run_dir_of};

/// The size of `sun_path`, the field for the name in the address of a Unix socket.
const MAX_ADDRESS_LEN: usize = 108;

/// How long to wait for a new connection to close if its listening process cannot be identified.
/// That process may be exiting: its environment vanishes from `/proc` up to this long before its
/// sockets close. If the connection stays open, it is refused as leading outside the cluster.
const EXIT_TIME: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 500_000_000,
};

/// Starts the thread that connects the programs' sockets. It listens in the directory `cluster`,
/// and lasts as long as the process.
///
/// # Errors
///
/// If the system refuses the socket or the thread.
pub fn start_connector(cluster: &Path) -> io::Result<()> {
    let listener = socket_with(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    )?;
    // Reach the directory through its descriptor, because a socket's path is limited to 108 bytes.
    let handle = std::fs::File::open(cluster)?;
    let path = format!("/proc/self/fd/{}/{CONNECTOR}", handle.as_raw_fd());
    bind(&listener, &SocketAddrUnix::new(path)?)?;
    listen(&listener, 128)?;
    let cluster = PathBuf::from(cluster);
    std::thread::Builder::new().spawn(move || accept_clients(&listener, &cluster))?;
    Ok(())
}

/// Accepts requests from the programs of this process's user, for ever. Each is answered with the
/// `errno` of its attempt to connect, or with 0 for success.
fn accept_clients(listener: &OwnedFd, cluster: &Path) {
    loop {
        let Ok(client) = accept_with(listener, SocketFlags::CLOEXEC) else {
            std::thread::sleep(quorate_control_protocol::CONNECT_INTERVAL);
            continue;
        };
        if !peer_credentials(client.as_fd()).is_ok_and(|peer| peer.uid == geteuid().as_raw()) {
            continue;
        }
        // Use a thread for each request, because connecting blocks while the listener's backlog is
        // full. If no thread can be started, the client sees its connection close.
        let cluster = cluster.to_path_buf();
        let _ = std::thread::Builder::new().spawn(move || {
            let errno: i32 = match connect_for(&client, &cluster) {
                Ok(()) => 0,
                Err(error) => error.raw_os_error(),
            };
            send(&client, &errno.to_ne_bytes(), SendFlags::NOSIGNAL)
        });
    }
}

/// Receives a socket and an abstract name from the program at `client`, and connects the socket to
/// that name on the program's behalf. Fails with `EPERM` if the name is one of corosync's, or if
/// the listener does not belong to the cluster with the directory `cluster`.
fn connect_for(client: &OwnedFd, cluster: &Path) -> Result<(), Errno> {
    let mut name = [0; MAX_ADDRESS_LEN];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received = recvmsg(
        client,
        &mut [IoSliceMut::new(&mut name)],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    let name = &name[..received.bytes];
    let Some(RecvAncillaryMessage::ScmRights(mut sockets)) = control.drain().next() else {
        return Err(Errno::PERM);
    };
    let socket = sockets.next().ok_or(Errno::PERM)?;
    // The name of a service of corosync may be padded with NULs.
    let unpadded = name.split(|byte| *byte == 0).next();
    if SERVICES.iter().any(|it| unpadded == Some(it.as_bytes())) {
        return Err(Errno::PERM);
    }
    connect(&socket, &SocketAddrUnix::new_abstract_name(name)?)?;
    // The peer of a datagram socket cannot be identified. That is safe, because corosync's datagram
    // sockets only exist for a connected client.
    if socket_type(&socket)? == SocketType::DGRAM {
        return Ok(());
    }
    // The listener can be identified only after connecting. It belongs to the cluster if it, or an
    // ancestor, was started on one of the cluster's nodes.
    // An unknown listener gets the id 0, which no process has.
    let listener = peer_credentials(socket.as_fd()).map_or(0, |peer| peer.pid.unsigned_abs());
    let mut run_dirs = ancestors(listener).into_iter().filter_map(run_dir_of);
    if run_dirs.any(|dir| dir.starts_with(cluster)) {
        return Ok(());
    }
    // A listener that has exited right after accepting cannot be identified. Permit the connection
    // if it is closed, since it then reaches nobody. poll(2) reports a hangup without being asked.
    let mut closed = [PollFd::new(&socket, PollFlags::empty())];
    if poll(&mut closed, Some(&EXIT_TIME))? > 0 {
        return Ok(());
    }
    shutdown(&socket, Shutdown::Both)?;
    Err(Errno::PERM)
}
