//! The reassembly of libcpg's messages from the fragments of other nodes.

use quorate_client::raw::{CpgBuffer, CpgEvent, CpgFragments};
use quorate_proto::cpg::fragment_kind::{FIRST, LAST};
use quorate_proto::cpg::{Address, Event};

use crate::input::Input;

/// A node id and a process id.
type Sender = (u32, u32);

/// What a sender has done.
enum Action<'a> {
    Fragment {
        kind: u32,
        total: u32,
        data: &'a [u8],
    },
    Leave,
}

/// Four senders send any fragments and leave the group. Exactly the well-formed messages are
/// delivered, and memory grows only with the received bytes.
pub fn fragments(data: &[u8]) {
    let mut input = Input(data);
    let (mut buffer, mut fragments) = (CpgBuffer::default(), CpgFragments::default());
    let mut histories: [Vec<Action<'_>>; 4] = Default::default();
    while !input.is_empty() {
        let choice = u32::from(input.u8());
        let sender = (1 + (choice & 1), 7 + (choice >> 1 & 1));
        let action = match choice >> 2 & 7 {
            7 => Action::Leave,
            kind => Action::Fragment {
                kind,
                total: if choice & 32 == 0 {
                    input.u8().into()
                } else {
                    input.u32()
                },
                data: input.string(),
            },
        };
        let mut event = encode(sender, &action);
        let history = &mut histories[choice as usize & 3];
        history.push(action);
        let delivered = match buffer.decode(&mut event, &mut fragments) {
            Ok(Some(CpgEvent::Deliver(message))) => {
                assert_eq!((message.nodeid, message.pid), sender);
                Some(message.data.to_vec())
            }
            Ok(Some(CpgEvent::Fragment | CpgEvent::Confchg { .. })) => None,
            other => panic!("{other:?}"),
        };
        assert_eq!(delivered, completed(history));
        assert!(fragments.allocated() <= 2 * data.len());
    }
}

fn encode((nodeid, pid): Sender, action: &Action<'_>) -> Vec<u8> {
    let group = b"group";
    match *action {
        Action::Fragment { kind, total, data } => Event::PartialDeliver {
            group,
            total,
            nodeid,
            pid,
            kind,
            data,
        }
        .encode(),
        Action::Leave => {
            let left = &[Address::new(nodeid, pid, 0)];
            Event::Confchg {
                group,
                members: &[],
                left,
                joined: &[],
            }
            .encode()
        }
    }
}

/// The message that a sender's last action completes. It reads the history backwards, and so shares no state with the library.
fn completed(history: &[Action<'_>]) -> Option<Vec<u8>> {
    let mut message = Vec::new();
    for (back, action) in history.iter().rev().enumerate() {
        let Action::Fragment { kind, total, data } = *action else {
            return None;
        };
        if (kind == LAST) != (back == 0) {
            return None;
        }
        message = [data, &message].concat();
        if kind == FIRST {
            return (message.len() == total as usize).then_some(message);
        }
    }
    None
}
