//! Closes the connections of chosen threads in forked children. Linux has a close-on-exec flag, but
//! no close-on-fork flag.
//!
//! Corosync removes a process from its group when the last copy of the process's socket closes. A
//! child with a copy would keep its dead parent in libncssdk's group, with the parent's locks. So
//! the sockets are listed in a table, and a fork handler closes them in the child.
//!
//! An entry of the table contains the socket's inode beside its descriptor. Entries therefore need
//! no removal, and a child never closes a descriptor that has been reused.
//!
//! Another thread can fork after a socket is created, but before the socket is in the table. A lock
//! against that could deadlock with the program's own fork handlers. So the table is in shared
//! memory instead, and each child increments a counter before it reads the table. Either the child
//! sees the new entry, or the parent sees the new count and replaces the socket before it connects.

use std::cell::Cell;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::ptr;
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering::SeqCst};

use super::lock::map_shared_zeros;
use crate::error::Error;

/// The most sockets in the table. libncssdk has at most five connections at a time, with up to
/// three sockets each.
const CAPACITY: usize = 64;

/// The sockets that a forked child must close. A zeroed table is empty.
struct SocketTable {
    /// The number of forked children that have begun to close the sockets. If the number changes
    /// while the parent adds a socket, a child may have missed that socket.
    children: AtomicU64,
    /// Each element is a [`SocketId`]. It is free if it is 0, or if its socket has been closed.
    sockets: [AtomicU64; CAPACITY],
}

/// This process's table of sockets. It is NULL until a thread needs it, and this process never
/// unmaps it.
static TABLE: AtomicPtr<SocketTable> = AtomicPtr::new(ptr::null_mut());

thread_local! {
    /// Whether forked children must close the connections that this thread opens.
    static IS_ENABLED: Cell<bool> = const { Cell::new(false) };
}

/// Identifies an open socket even if descriptors are reused. The upper 32 bits are the lower half
/// of the socket's inode number, and the lower 32 bits are the descriptor.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SocketId(u64);

impl SocketId {
    /// Identifies the socket that `fd` refers to. Returns `None` unless `fd` is an open socket.
    fn of(fd: RawFd) -> Option<Self> {
        let mut status = MaybeUninit::<libc::stat>::uninit();
        // SAFETY: `status` is writable, and initialized if the call succeeds.
        let status =
            unsafe { (libc::fstat(fd, status.as_mut_ptr()) == 0).then(|| status.assume_init())? };
        let is_socket = status.st_mode & libc::S_IFMT == libc::S_IFSOCK;
        is_socket.then_some(Self(status.st_ino << 32 | fd as u64))
    }

    fn fd(self) -> RawFd {
        self.0 as RawFd
    }

    /// Returns whether the descriptor still refers to the same socket.
    fn is_open(self) -> bool {
        self.0 != 0 && Self::of(self.fd()) == Some(self)
    }
}

impl SocketTable {
    /// Stores a socket in the first free element, and fails if there is none.
    fn insert(&self, socket: &OwnedFd) -> Result<(), Error> {
        let new = SocketId::of(socket.as_raw_fd()).ok_or_else(|| Error::last_os("fstat"))?;
        for slot in &self.sockets {
            // Take the element atomically, unless it still names an open socket.
            let replaced = slot.try_update(SeqCst, SeqCst, |old| {
                (!SocketId(old).is_open()).then_some(new.0)
            });
            if replaced.is_ok() {
                return Ok(());
            }
        }
        Err(Error::NoMemory)
    }
}

/// Makes forked children close the sockets of the connections that the calling thread opens from
/// now on.
pub(crate) fn enable_in_this_thread() -> Result<(), Error> {
    if TABLE.load(SeqCst).is_null() {
        let table = map_shared_zeros(size_of::<SocketTable>())?.cast().as_ptr();
        // Leaks a page if another thread was faster.
        let _ = TABLE.compare_exchange(ptr::null_mut(), table, SeqCst, SeqCst);
    }
    IS_ENABLED.set(true);
    Ok(())
}

/// Returns the table of sockets, or `None` unless the calling thread has called
/// `enable_in_this_thread`.
fn table_of_this_thread() -> Option<&'static SocketTable> {
    // Check `TABLE` first, so that only libncssdk reaches the thread-local, whose first use can
    // abort for lack of memory.
    // SAFETY: the table stays mapped while `TABLE` points to it, and consists of atomics.
    let table = unsafe { TABLE.load(SeqCst).as_ref() }?;
    IS_ENABLED.get().then_some(table)
}

/// Creates a socket with `create`, and adds it to the table of sockets to close if this thread has
/// called `enable_in_this_thread`.
pub(super) fn socket(create: impl Fn() -> Result<OwnedFd, Error>) -> Result<OwnedFd, Error> {
    let Some(table) = table_of_this_thread() else {
        return create();
    };
    loop {
        let children = table.children.load(SeqCst);
        let socket = create()?;
        table.insert(&socket)?;
        // A child that was forked meanwhile may have missed the entry, and kept the socket.
        if table.children.load(SeqCst) == children {
            return Ok(socket);
        }
    }
}

/// Returns whether the calling thread has called `enable_in_this_thread`, so that forked children
/// must not keep the connections that it opens.
pub(super) fn is_enabled() -> bool {
    table_of_this_thread().is_some()
}

/// Closes the sockets in the parent's table, and unmaps the table. The `pthread_atfork` handler
/// calls this in the child.
pub(crate) fn close_in_child() {
    let address = TABLE.swap(ptr::null_mut(), SeqCst);
    // SAFETY: the child has inherited the mapping.
    let Some(table) = (unsafe { address.as_ref() }) else {
        return;
    };
    table.children.fetch_add(1, SeqCst);
    for slot in &table.sockets {
        let entry = SocketId(slot.load(SeqCst));
        if entry.is_open() {
            // The C library's `close` is a cancellation point, and `fork` must not become one.
            // SAFETY: the socket's owner is a thread of the parent, which the child does not have.
            unsafe { libc::syscall(libc::SYS_close, entry.fd()) };
        }
    }
    // SAFETY: this is the child's only thread, and `TABLE` no longer points to the mapping.
    unsafe { libc::munmap(address.cast(), size_of::<SocketTable>()) };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::keep_connections_from_children;
    use crate::sys::tests::in_child;
    use std::os::unix::net::UnixDatagram;

    fn unbound() -> Result<OwnedFd, Error> {
        Ok(UnixDatagram::unbound().unwrap().into())
    }

    #[test]
    fn socket_that_a_child_has_kept_is_replaced() {
        keep_connections_from_children().unwrap();
        let kept = Cell::new(None);
        let result = socket(|| {
            let socket = unbound()?;
            if kept.get().is_none() {
                let entry = SocketId::of(socket.as_raw_fd()).unwrap();
                assert_eq!(in_child(|| entry.is_open().into()), 1);
                kept.set(Some(entry));
            }
            Ok(socket)
        })
        .unwrap();
        let entry = SocketId::of(result.as_raw_fd()).unwrap();
        assert!(kept.get() != Some(entry));
        assert_eq!(in_child(|| entry.is_open().into()), 0);
    }

    #[test]
    fn closed_sockets_do_not_fill_the_table() {
        keep_connections_from_children().unwrap();
        assert!((0..3 * CAPACITY).all(|_| socket(unbound).is_ok()));
    }
}
