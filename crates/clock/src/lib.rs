//! The interface between the scheduler of a simulated cluster and the programs in it.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! **Context.** The clocks, timeouts and turns of programs have to follow the scheduler, through fork, exec, threads, signals
//! and PID namespaces.
//!
//! **Decision.** The cluster's directory has two files. Programs map [`PAGE`], which contains the [time](ClockPage),
//! read-only. [`SOCKET`] accepts a connection for each thread that [waits], and for each request about a [timer](timers).
//!
//! **Consequence.** The kernel closes a connection when its process exits, so that nothing has to be cleaned up, and it
//! attests the process (`SO_PEERCRED`). If the connection closes, the simulation has ended, and the program continues
//! in real time.
#![no_std]
#![forbid(unsafe_code)]

pub mod programs;
pub mod timers;
pub mod waits;

use core::sync::atomic::AtomicU64;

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
#[derive(Debug, Default)]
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
}
