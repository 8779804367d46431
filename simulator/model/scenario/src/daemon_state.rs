//! Defines the states that a node's corosync daemon can be in.

use std::fmt;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DaemonState {
    #[default]
    Down,
    Up,
    /// corosync is shutting down cleanly, but its node is still in the membership.
    Leaving,
    /// corosync was stopped by SIGSTOP, and answers nothing until it is resumed.
    Paused,
}

impl DaemonState {
    pub const ALL: &[Self] = &[Self::Down, Self::Up, Self::Leaving, Self::Paused];

    /// Returns the state's name in scenarios, messages and JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Up => "up",
            Self::Leaving => "leaving",
            Self::Paused => "paused",
        }
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|state| state.name() == name)
    }

    /// Returns whether corosync answers the other nodes while it is in this state.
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
