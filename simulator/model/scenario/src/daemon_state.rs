//! The state of a node.

use std::fmt;

/// The state of a node's corosync.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DaemonState {
    /// Not running.
    #[default]
    Down,
    /// Running.
    Up,
    /// Stopping cleanly, but still in the membership.
    Leaving,
    /// Stopped by SIGSTOP.
    Paused,
}

impl DaemonState {
    /// All of them.
    pub const ALL: &[Self] = &[Self::Down, Self::Up, Self::Leaving, Self::Paused];

    /// Its name in scenarios, messages and JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Up => "up",
            Self::Leaving => "leaving",
            Self::Paused => "paused",
        }
    }

    /// The state with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|state| state.name() == name)
    }

    /// Whether other nodes get replies from it.
    #[must_use]
    pub fn is_reachable(self) -> bool {
        matches!(self, DaemonState::Up | DaemonState::Leaving)
    }
}

impl fmt::Display for DaemonState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
