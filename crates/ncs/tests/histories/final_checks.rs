//! Checks at the end of a membership, at rest, and at the end of a history.

use quorate_ncs::{Code, Effect, Input, Request, View};

use crate::program::{Handle, Verb};
use crate::world::{Op, World};

impl World {
    /// After `Members == 0` all calls fail.
    pub(crate) fn check_lost(&mut self, p: usize) {
        let program = &mut self.programs[p];
        assert!(
            program.calls.is_empty(),
            "a call waits for ever: {:?}",
            program.calls
        );
        assert!(program.asked.is_empty(), "a registration waits for ever");
        let ring = program.ring().unwrap_or(0) + 400;
        let me = program.address;
        let machine = program.machine.as_mut().expect("the machine that left");
        assert!(machine.is_lost() && machine.position().is_none());
        for (id, handle) in &program.handles {
            assert_eq!(
                handle.view.map(|view| view.members),
                Some(0),
                "{id} was not notified"
            );
            assert_eq!(machine.view(*id), Err(Code::NotMember));
            for verb in [Input::Lock, Input::TryLock, Input::Unlock] {
                let call = Request {
                    handle: *id,
                    request: 7,
                    key: b"key",
                };
                let refused = Effect::Completed {
                    request: 7,
                    code: Code::NotMember,
                    holder: 0,
                };
                assert_eq!(machine.handle(verb(call)), [refused]);
            }
        }
        let refused = Effect::Registered {
            handle: u32::MAX,
            code: Code::NotMember,
        };
        assert_eq!(
            machine.handle(Input::Register { handle: u32::MAX }),
            [refused]
        );
        let nodes = &[1, 2, 3, 4, 5];
        assert_eq!(machine.handle(Input::Ring { ring, nodes }), []);
        assert_eq!(
            machine.handle(Input::Quorum {
                ring,
                quorate: true,
                nodes
            }),
            []
        );
        assert_eq!(
            machine.handle(Input::Quorum {
                ring,
                quorate: false,
                nodes
            }),
            []
        );
        let (left, joined) = (&[], &[]);
        assert_eq!(
            machine.handle(Input::Configuration {
                members: &[me],
                left,
                joined
            }),
            []
        );
        assert_eq!(machine.handle(Input::RetryTransfer), []);
        assert_eq!(machine.handle(Input::DaemonLost), []);
    }

    /// At rest all programs of a quorate ring are members and agree, and no others are members.
    pub(crate) fn check_at_rest(&mut self) {
        let mut agreed: Option<(u64, View)> = None;
        for program in &self.programs {
            let node = &self.cluster.nodes[&program.address.node];
            let settled = node.up && node.quorum_result.ring == node.ring;
            let Some(machine) = program
                .machine
                .as_ref()
                .filter(|_| settled && program.joined)
            else {
                continue;
            };
            assert!(
                node.quorum_result.quorate,
                "{:?} outlived its quorum",
                program.address
            );
            let all_told =
                self.cluster.nodes.values().all(|other| {
                    other.class != node.class || other.quorum_result.ring == other.ring
                });
            if !all_told || !self.cluster.is_whole(program.address.node) {
                continue;
            }
            // A ghost delays only the start of a new group.
            let has_member = self.programs.iter().any(|other| {
                other.is_member() && self.cluster.nodes[&other.address.node].class == node.class
            });
            if !has_member && self.is_haunted(program.address.node) {
                continue;
            }
            assert!(program.is_member(), "{:?} is left outside", program.address);
            assert_eq!(
                program.ring(),
                Some(node.ring),
                "{:?} is behind",
                program.address
            );
            for id in program.handles.keys() {
                let view = machine.view(*id).expect("a member's view");
                let bootstrap = program.position.expect("a member's position").bootstrap;
                let first = *agreed.get_or_insert((bootstrap, view));
                assert_eq!(first, (bootstrap, view), "{:?} disagrees", program.address);
            }
        }
    }

    /// All nodes return: all programs become members, every waiter gets its lock, and none is left locked.
    pub(crate) fn finish(&mut self) {
        for node in self
            .cluster
            .nodes
            .keys()
            .map(|node| *node as u8 - 1)
            .collect::<Vec<_>>()
        {
            if self.lists_ghost(self.pick_node(node)) {
                self.step(Op::Stop(node, false));
            }
            self.step(Op::Boot(node));
        }
        self.step(Op::Heal);
        self.step(Op::Reform(0, 0));
        self.drain();
        self.idle_node = None;
        for _ in 0..3 {
            for p in 0..self.programs.len() {
                self.step(Op::Start(p as u8));
            }
            self.drain();
        }
        assert!(self.programs.iter().all(|program| program.is_member()));
        while let Some((p, handle, key)) = self.somebody_holding() {
            self.call_on(p, handle, Verb::Unlock, key);
            self.drain();
        }
        for (p, program) in self.programs.iter().enumerate() {
            assert!(
                program.calls.is_empty(),
                "program {p} waits for a free lock: {:?}",
                program.calls
            );
        }
        for key in 0..3 {
            self.step(Op::Register(0));
            self.drain();
            let newest = *self.programs[0].handles.keys().last().expect("a handle");
            self.call_on(0, newest, Verb::TryLock, key);
            self.drain();
            let holds = &self.programs[0].handles[&newest].holds;
            assert!(holds.contains(&key), "{key} was left locked");
        }
    }

    fn somebody_holding(&self) -> Option<(usize, u32, u8)> {
        let held = |handle: &Handle| handle.holds.first().copied();
        self.programs.iter().enumerate().find_map(|(p, program)| {
            program
                .handles
                .iter()
                .find_map(|(id, handle)| Some((p, *id, held(handle)?)))
        })
    }
}
