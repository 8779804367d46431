//! Receives the frames of a packet socket through a ring in shared memory; see packet(7).
//!
//! The socket's ordinary buffer may hold only a hundred frames unless root has raised its limit.
//! And a look at an empty ring needs no system call. Only a jumbo frame, which is too large for a
//! slot, goes through that buffer.

use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{c_int, tpacket_req, tpacket2_hdr};
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv};
use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mmap, munmap};

use crate::network::switch::ETHERNET_START;

/// The room for one frame of the usual 1,500 bytes, with its headers.
const SLOT: usize = 2048;
/// The slots of each ring in a small cluster, and in one so large that memory counts more.
const MOST_SLOTS: usize = 8192;
const FEWEST_SLOTS: usize = 1024;
const SMALL_CLUSTER: usize = 16;
/// The size of one allocation of the kernel, which is a multiple of any page size.
const BLOCK: usize = 1 << 16;
/// The option with which a frame that is too large for its slot is also queued on the socket.
const PACKET_COPY_THRESH: c_int = 7;

#[derive(Debug)]
pub(super) struct Ring {
    /// The socket, until the ring is dropped.
    socket: Option<Arc<OwnedFd>>,
    memory: *mut u8,
    slots: usize,
    next: usize,
}

impl Ring {
    pub(super) fn new(socket: &Arc<OwnedFd>, nodes: usize) -> io::Result<Self> {
        let slots = if nodes <= SMALL_CLUSTER {
            MOST_SLOTS
        } else {
            FEWEST_SLOTS
        };
        let request = tpacket_req {
            tp_block_size: BLOCK as u32,
            tp_block_nr: (slots * SLOT / BLOCK) as u32,
            tp_frame_size: SLOT as u32,
            tp_frame_nr: slots as u32,
        };
        let version = libc::tpacket_versions::TPACKET_V2 as c_int;
        set(socket, libc::PACKET_VERSION, version)?;
        set(socket, PACKET_COPY_THRESH, 1)?;
        set(socket, libc::PACKET_RX_RING, request)?;
        let (size, access) = (slots * SLOT, ProtFlags::READ | ProtFlags::WRITE);
        // SAFETY: the kernel chooses the address, so the mapping overlaps no existing memory.
        let memory = unsafe {
            let memory = mmap(
                std::ptr::null_mut(),
                size,
                access,
                MapFlags::SHARED,
                socket,
                0,
            )?;
            // The first process of a later node would otherwise keep this node's network alive.
            madvise(memory, size, Advice::LinuxDontFork)?;
            memory.cast()
        };
        Ok(Self {
            socket: Some(Arc::clone(socket)),
            memory,
            slots,
            next: 0,
        })
    }

    /// Passes each new frame to `take`. Returns false if a frame has been lost.
    pub(super) fn read(&mut self, mut take: impl FnMut(&[u8])) -> bool {
        let mut is_complete = true;
        for _ in 0..self.slots {
            // SAFETY: the slot is within the mapping, and begins with a header whose first field is
            // the status. That gives the slot to this process, until it is set back. The kernel has
            // put the frame within the slot, behind its `virtio_net_hdr`.
            unsafe {
                let slot = self.memory.add(self.next * SLOT);
                let status = AtomicU32::from_ptr(slot.cast());
                if status.load(Ordering::Acquire) & libc::TP_STATUS_USER == 0 {
                    return is_complete;
                }
                let header = slot.cast::<tpacket2_hdr>().read();
                let start = slot.add(usize::from(header.tp_mac) - ETHERNET_START);
                let length = ETHERNET_START + header.tp_snaplen as usize;
                if header.tp_snaplen == header.tp_len {
                    take(std::slice::from_raw_parts(start, length));
                } else if header.tp_status & libc::TP_STATUS_COPY != 0
                    && let Some(frame) = self.receive_copy(header.tp_len as usize)
                {
                    take(&frame);
                } else {
                    is_complete = false;
                }
                status.store(libc::TP_STATUS_KERNEL, Ordering::Release);
            }
            self.next = (self.next + 1) % self.slots;
        }
        // The ring may have been full.
        is_complete && !self.has_dropped()
    }

    fn receive_copy(&self, length: usize) -> Option<Vec<u8>> {
        let mut frame = vec![0; ETHERNET_START + length];
        let socket = self.socket.as_ref()?.as_raw_fd();
        let size = recv(socket, &mut frame, MsgFlags::MSG_DONTWAIT).ok()?;
        (size == frame.len()).then_some(frame)
    }

    fn has_dropped(&self) -> bool {
        // This is `struct tpacket_stats`: the counts of all frames and of the dropped ones.
        let mut counts = [0_u32; 2];
        let (fd, mut size) = (
            self.socket.as_ref().map_or(-1, |it| it.as_raw_fd()),
            size_of_val(&counts) as u32,
        );
        let (name, value) = (libc::PACKET_STATISTICS, counts.as_mut_ptr().cast());
        // SAFETY: `value` points to a local variable of the given size.
        unsafe { libc::getsockopt(fd, libc::SOL_PACKET, name, value, &raw mut size) };
        counts[1] > 0
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        // SAFETY: `new` has created this mapping, and no reference to it is left.
        let _ = unsafe { munmap(self.memory.cast(), self.slots * SLOT) };
        // The kernel takes tens of milliseconds to close a packet socket.
        let socket = self.socket.take();
        let _ = std::thread::Builder::new().spawn(move || drop(socket));
    }
}

fn set<T>(socket: &OwnedFd, name: c_int, value: T) -> Result<(), Errno> {
    let (fd, start, size) = (socket.as_raw_fd(), &raw const value, size_of::<T>() as u32);
    // SAFETY: `start` points to a local variable of the given size.
    let result = unsafe { libc::setsockopt(fd, libc::SOL_PACKET, name, start.cast(), size) };
    Errno::result(result).map(drop)
}
