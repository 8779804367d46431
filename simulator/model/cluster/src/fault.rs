//! Decides which calls of programs an injected fault applies to.
//!
//! A scenario's faults make chosen calls fail, wait or vanish. The cluster only keeps their state:
//! whether each fault is on, and how many calls it has counted. `quorate-daemon` asks [`Faults`]
//! about each call, and carries the fault's action out.

use std::collections::BTreeSet;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::fault::{Action, Call, CallFilter, Fault};

#[derive(Clone, Debug)]
pub struct Faults {
    /// Each fault, with the number of matching calls since it was last switched on.
    list: Vec<(Fault, u64)>,
    /// The indices in `list` of the faults that have applied to at least one call.
    pub(crate) used: BTreeSet<usize>,
    /// The indices of the faults that have ever been on.
    enabled: BTreeSet<usize>,
    /// The generator for faults that apply with a probability. It is separate from the cluster's
    /// generators, so that a fault does not change the cluster's other random choices.
    rng: Rng,
    /// A version number that increases whenever a fault is switched on or off. A caller compares it
    /// with the last value that it has seen, to learn that it must examine its connections again.
    pub changes: u64,
}

impl Faults {
    pub(crate) fn new(faults: Vec<Fault>, seed: u64) -> Self {
        Faults {
            enabled: (0..faults.len())
                .filter(|number| faults[*number].on)
                .collect(),
            list: faults.into_iter().map(|fault| (fault, 0)).collect(),
            // The inverted seed gives other numbers than the event queue's generator.
            rng: Rng::new(!seed),
            used: BTreeSet::new(),
            changes: 1,
        }
    }

    /// Switches all faults with this name on or off, and restarts their counts of matching calls.
    pub(crate) fn switch(&mut self, name: &str, on: bool) {
        self.changes += 1;
        for (number, (fault, count)) in self.list.iter_mut().enumerate() {
            if fault.name == name {
                self.enabled.extend(on.then_some(number));
                (fault.on, *count) = (on, 0);
            }
        }
    }

    /// Counts a call for every matching fault that is on. Returns the index and the action of the
    /// first fault that applies.
    pub fn apply(&mut self, call: &Call) -> Option<(usize, Action)> {
        let mut applied = None;
        for (number, (fault, count)) in self.list.iter_mut().enumerate() {
            if !fault.on || !fault.matches(call) {
                continue;
            }
            *count += 1;
            let applies = match fault.calls {
                CallFilter::Range(first, last) => (first..=last).contains(count),
                CallFilter::Every(step) => *count % step == 0,
                CallFilter::Probability(millionths) => {
                    self.rng.below(1_000_000) < u64::from(millionths)
                }
            };
            if applies {
                applied = applied.or(Some((number, fault.action)));
            }
        }
        self.used.extend(applied.map(|(number, _)| number));
        applied
    }

    /// Returns the faults for calls that have been on and have not applied, with their indices.
    pub fn unused(&self) -> impl Iterator<Item = (usize, &Fault)> {
        let unused = self.enabled.difference(&self.used);
        let unused = unused.map(|number| (*number, &self.list[*number].0));
        unused.filter(|(_, fault)| fault.action != Action::HoldEvents)
    }

    /// Returns a copy of all faults, in which the field `on` shows whether each is active at
    /// present.
    pub(crate) fn list(&self) -> Vec<Fault> {
        self.list.iter().map(|(fault, _)| fault.clone()).collect()
    }

    /// Returns whether a fault is on. `number` is the fault's index, as [`apply`](Self::apply)
    /// returns it.
    pub fn is_on(&self, number: usize) -> bool {
        self.list[number].0.on
    }

    /// Returns whether a fault holds back the events that `service` sends to its clients on `node`.
    pub fn holds_events(&self, node: NodeId, service: Service) -> bool {
        self.list.iter().any(|(fault, _)| {
            fault.on && fault.action == Action::HoldEvents && fault.concerns(node, service)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::CsError;
    use quorate_scenario::fault::Function;
    use std::time::Duration;

    fn call(name: &str) -> Call {
        Call {
            node: NodeId(1),
            function: Function::named(name).unwrap(),
        }
    }

    fn fault(calls: CallFilter, action: Action) -> Fault {
        Fault {
            name: "f".to_owned(),
            nodes: Vec::new(),
            service: None,
            function: None,
            calls,
            on: true,
            action,
        }
    }

    fn applied(faults: &mut Faults, name: &str, times: u64) -> Vec<u64> {
        (1..=times)
            .filter(|_| faults.apply(&call(name)).is_some())
            .collect()
    }

    #[test]
    fn fault_counts_calls_from_switch_on() {
        let error = Action::Error(CsError::CS_ERR_TRY_AGAIN);
        let mut faults = Faults::new(vec![fault(CallFilter::Range(2, 3), error)], 0);
        assert_eq!(applied(&mut faults, "cmap_get", 5), [2, 3]);
        faults.switch("f", false);
        assert_eq!(applied(&mut faults, "cmap_get", 5), [0; 0]);
        faults.switch("f", true);
        assert_eq!(applied(&mut faults, "cmap_get", 5), [2, 3]);
        let mut faults = Faults::new(vec![fault(CallFilter::Every(2), error)], 0);
        assert_eq!(applied(&mut faults, "cmap_get", 5), [2, 4]);
    }

    #[test]
    fn fault_probability_depends_on_seed() {
        let of = |seed| {
            let faults = vec![fault(
                CallFilter::Probability(300_000),
                Action::Error(CsError::CS_ERR_TRY_AGAIN),
            )];
            applied(&mut Faults::new(faults, seed), "cpg_join", 1000)
        };
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
        assert!((200..400).contains(&of(1).len()), "{}", of(1).len());
    }

    #[test]
    fn fault_of_all_functions_skips_impossible_ones() {
        let all = CallFilter::Range(1, u64::MAX);
        for (action, name, expected) in [
            (
                Action::Error(CsError::CS_ERR_TRY_AGAIN),
                "votequorum_initialize",
                true,
            ),
            (
                Action::Error(CsError::CS_ERR_INVALID_PARAM),
                "votequorum_initialize",
                false,
            ),
            (
                Action::Error(CsError::CS_ERR_TRY_AGAIN),
                "cpg_mcast_joined",
                false,
            ),
            (Action::Stall, "cpg_mcast_joined", false),
            (Action::DropRequest, "cpg_mcast_joined", true),
            (Action::Delay(Duration::ZERO), "cpg_initialize", false),
            (Action::HoldEvents, "cpg_join", false),
        ] {
            let mut faults = Faults::new(vec![fault(all, action)], 0);
            assert_eq!(
                faults.apply(&call(name)).is_some(),
                expected,
                "{name} {action}"
            );
        }
    }
}
