//! The protocol between the preload library in each program and the simulator of a test cluster.
//!
//! Internal to Quorate: any release may change this crate. The library of one release may meet the
//! cluster of another, so raise the [version] whenever a message or a shared file changes.
//!
//! The clocks and timeouts of a program have to follow the simulator's virtual time, and with a
//! seeded schedule its threads have to take turns. That must keep working through fork, exec,
//! threads, signals and PID namespaces.
//!
//! So the two sides meet at three files in the cluster's directory. Programs map [`PAGE`] read-only,
//! and read the [time](ClockPage) from it. Both sides write to the [ledger]. [`SOCKET`] accepts one
//! connection for each thread that [waits], and one for each request about a [timer](timers).
//! Messages about [disks] may arrive on any connection. The size of a message tells the three kinds
//! apart.
//!
//! The kernel closes a connection when its process exits, so nothing has to be cleaned up, and
//! `SO_PEERCRED` tells the simulator which process has connected. If the simulator closes a
//! thread's connection, the simulation has ended, and the program continues in real time.
#![no_std]
#![forbid(unsafe_code)]

pub mod disks;
pub mod ledger;
pub mod programs;
pub mod reports;
pub mod tcp;
pub mod timers;
pub mod version;
pub mod waits;

use core::sync::atomic::{
    AtomicBool, AtomicI32, AtomicI64, AtomicU32, AtomicU64, Ordering::Acquire,
};

/// The file that contains the [`ClockPage`].
pub const PAGE: &str = "clock";

/// The `SOCK_SEQPACKET` socket at which programs connect to the simulator.
pub const SOCKET: &str = "timers";

/// A request that consists of the stamp alone. As the first message on a connection to [`SOCKET`],
/// it makes that a *broker connection*, through which a program can later connect without access to
/// the socket file.
///
/// A program opens such a connection before it loses access to the cluster's directory, for example
/// by `chroot`. Each further message carries one end of a socket pair as `SCM_RIGHTS`, which the
/// simulator treats as a new connection.
pub const BROKER: &[u8] = &version::STAMP;

/// The deadline of a wait without a timeout, and of a timer that is not running.
pub const NEVER: u64 = u64::MAX;

/// The value of [`ClockPage::turn`] without a seeded schedule, when threads run concurrently.
pub const NO_TURNS: u64 = 0;

/// The value of [`ClockPage::turn`] with which every running thread may continue without asking for
/// a turn. The simulator sets it while it cannot wait for a thread to block.
pub const ANY_TURN: u64 = u64::MAX;

/// The shared memory in which the simulator publishes the virtual time and other state.
#[derive(Debug)]
#[repr(C)]
pub struct ClockPage {
    /// Virtual nanoseconds since the start of the cluster.
    pub time: AtomicU64,
    /// The scenario's seed.
    pub seed: AtomicU64,
    /// `CLOCK_REALTIME` at virtual time 0, in nanoseconds.
    pub realtime: AtomicU64,
    /// The serial number of the current turn. A thread whose turn has an earlier number has to ask
    /// again.
    pub turn: AtomicU64,
    /// The load average in hundredths, which programs see with a seeded schedule.
    pub load: AtomicU64,
    /// The virtual nanoseconds that a call such as `fsync` takes. The value is 0 unless power cuts
    /// discard unsynced writes, and with 0 programs need not report their writes.
    pub sync_time: AtomicU64,
    /// An entry for each node whose date or disk the scenario has changed, or that has booted
    /// again, followed by unused entries.
    pub machines: [NodePage; 2048],
    /// Whether virtual time advances only when a control client asks for that.
    pub is_manual: AtomicBool,
}

impl ClockPage {
    /// Returns the entry of `machines` with a node's clock skew and disk error. If the node has no
    /// entry, returns the first unused entry, or `None` if all are used.
    #[must_use]
    pub fn machine(&self, node: u32) -> Option<&NodePage> {
        let mut all = self.machines.iter();
        all.find(|machine| [node, 0].contains(&machine.node.load(Acquire)))
    }
}

/// The part of the [`ClockPage`] with the clocks and the disk error of one node.
#[derive(Debug)]
#[repr(C)]
pub struct NodePage {
    /// The node's id. In an unused entry, this field and all others are 0.
    pub node: AtomicU32,
    /// The `errno` with which calls on the node's disk fail until `error_end`.
    pub error: AtomicI32,
    /// The virtual time in nanoseconds at which the node's disk stops failing.
    pub error_end: AtomicU64,
    /// The nanoseconds by which the node's `CLOCK_REALTIME` is ahead of the cluster's.
    pub skew: AtomicI64,
    /// How often the node has booted since the start of the cluster.
    pub reboots: AtomicU64,
    /// The virtual time of the last of these boots.
    pub booted_at: AtomicU64,
}
