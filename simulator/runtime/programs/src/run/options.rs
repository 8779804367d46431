//! The options of `quorate run` that are not keys of a scenario.

use quorate_scenario::NodeId;

/// The options that say when a run ends, and what it examines.
#[derive(Clone, Copy, Debug)]
pub struct RunOptions {
    /// The node of the main program, on which checks run unless they name another node.
    pub node: NodeId,
    /// Whether the main program is sent SIGTERM when the scenario is over.
    pub stops_at_end: bool,
    /// Whether the user has said that programs need not connect to corosync.
    pub allows_no_connection: bool,
    /// Whether `--check-determinism` will compare this run with a second run.
    pub has_second_run: bool,
    /// Invariants are skipped until this many steps have run, which saves time when a search
    /// shrinks a history. They are still scheduled, so that the run's timing stays the same.
    pub invariants_from: usize,
    /// Whether each examination but the last runs an invariant on only one of its nodes, which take
    /// turns, and does not order the processes of its command. A search explores so,
    /// and repeats a failure without.
    pub invariants_in_turn: bool,
    /// Whether the run ends as soon as `progress` has held, without trying `eventually`. That saves
    /// time when a search shrinks a history.
    pub ends_after_progress: bool,
    /// Whether `--timeout` starts anew whenever the run reaches a step or virtual time advances, so
    /// that it expires only if the run hangs. The runs of a search use this.
    pub restarts_timeout_on_progress: bool,
}
