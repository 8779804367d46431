//! The interface between the scheduler of a simulated cluster and the programs in it.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! **Context.** The clocks, timeouts and turns of programs have to follow the scheduler, through fork, exec, threads, signals
//! and PID namespaces.
//!
//! **Decision.** The cluster's directory has two files. Programs map [`PAGE`], which contains the [time](ClockPage),
//! read-only. [`SOCKET`] accepts a connection for each thread that [waits], and for each request about a [timer](timers).
//! Messages about [disks] may arrive on any connection.
//!
//! **Consequence.** The kernel closes a connection when its process exits, so that nothing has to be cleaned up, and it
//! attests the process (`SO_PEERCRED`). If the connection closes, the simulation has ended, and the program continues
//! in real time.
#![no_std]
#![forbid(unsafe_code)]

pub mod disks;
pub mod programs;
pub mod reports;
pub mod timers;
pub mod waits;

use core::sync::atomic::{
    AtomicBool, AtomicI32, AtomicI64, AtomicU32, AtomicU64, Ordering::Acquire,
};

/// The name of the file with the [`ClockPage`].
pub const PAGE: &str = "clock";

/// The name of the `SOCK_SEQPACKET` socket that accepts the connections.
pub const SOCKET: &str = "timers";

/// The first message of a broker connection to [`SOCKET`], which a program opens before it loses access to the directory.
/// Each further message has one end of a socket pair as `SCM_RIGHTS`, which the simulation takes as a new connection.
pub const BROKER: &[u8] = b"broker";

/// The deadline of a wait without a timeout, and of a timer that is not running.
pub const NEVER: u64 = u64::MAX;

/// The [turn](ClockPage::turn) while threads run without turns.
pub const NO_TURNS: u64 = 0;

/// The [turn](ClockPage::turn) while a running thread need not stop for others, because it cannot be waited for.
pub const ANY_TURN: u64 = u64::MAX;

/// What the simulation shows to all programs.
#[derive(Debug)]
#[repr(C)]
pub struct ClockPage {
    /// Virtual nanoseconds since the start of the cluster.
    pub time: AtomicU64,
    /// `CLOCK_MONOTONIC` at virtual time 0, in nanoseconds.
    pub monotonic: AtomicU64,
    /// `CLOCK_REALTIME` at virtual time 0, in nanoseconds.
    pub realtime: AtomicU64,
    /// The number of the present turn. A thread that was released in an earlier one has to ask for a new one.
    pub turn: AtomicU64,
    /// The load average in hundredths, if threads run in turns.
    pub load: AtomicU64,
    /// The nanoseconds that a sync takes; 0 while power cuts lose nothing, and programs need not report their writes.
    pub sync_time: AtomicU64,
    /// The nodes whose dates or disks a step has changed, followed by unused entries.
    pub machines: [MachinePage; 2048],
    /// Whether time advances only when a control client asks for that.
    pub is_manual: AtomicBool,
}

impl ClockPage {
    /// The entry of a node, or else the first unused one.
    #[must_use]
    pub fn machine(&self, node: u32) -> Option<&MachinePage> {
        let mut all = self.machines.iter();
        all.find(|machine| [node, 0].contains(&machine.node.load(Acquire)))
    }
}

/// What the simulation shows to the programs of one node.
#[derive(Debug)]
#[repr(C)]
pub struct MachinePage {
    /// The node's id; 0 in an unused entry, whose other fields are 0 as well.
    pub node: AtomicU32,
    /// The `errno` of its disk until `error_end`.
    pub error: AtomicI32,
    /// In virtual nanoseconds.
    pub error_end: AtomicU64,
    /// The nanoseconds by which its `CLOCK_REALTIME` is ahead.
    pub skew: AtomicI64,
}
