use proptest::prelude::*;

use super::*;

fn samples() -> Vec<Message> {
    let (a, key) = (
        Address { node: 2, pid: 4711 },
        Key::new(b"pool\0one").unwrap(),
    );
    let announcement = JoinAnnounce {
        instance: 0x1122_3344_5566_7788,
        ring: 40,
        addresses: vec![(1, [10, 0, 0, 1].into()), (2, [7; 16].into())],
    };
    let lock = |op| Message::Lock {
        op,
        handle: 5,
        request: 6,
        key,
    };
    vec![
        Message::JoinAnnounce(announcement),
        Message::Snapshot {
            target: a,
            instance: 1,
            serial: 2,
            fragment: Fragment {
                index: 1,
                count: 2,
                bytes: b"state".to_vec(),
            },
        },
        Message::Ready {
            instance: 9,
            incarnation: Incarnation {
                ring: 8,
                initiator: a,
                instance: 7,
            },
        },
        Message::NodeAddress {
            node: 3,
            ip: [192, 168, 0, 1].into(),
        },
        Message::Leaving { node: 32 },
        lock(LockCall::Lock),
        lock(LockCall::TryLock),
        lock(LockCall::Unlock),
        Message::Release { handle: 77 },
        Message::StateRequest(StateRequest {
            instance: 1 << 40,
            serial: 2,
            attempt: 3,
        }),
        Message::Withdraw {
            handle: 5,
            request: 6,
            key,
        },
        Message::Claim(Claim {
            leg: Leg {
                from: Ring {
                    number: 8,
                    nodes: 0b11,
                },
                to: Ring {
                    number: 16,
                    nodes: 0b111,
                },
                together: 0b1,
                met: 0b101,
                is_single_join: false,
            },
            epoch: 130,
            locks: 2,
        }),
        Message::Verdict(Verdict {
            ring: 16,
            together: 0b11,
            steps: vec![RingStep {
                ring: 16,
                returned: 0b100,
                has_callback: true,
            }],
            joins: Some([(3, 1)].into()),
            addresses: [(3, [10, 0, 0, 3].into())].into(),
        }),
        Message::Started(Bootstrap {
            incarnation: Incarnation {
                ring: 8,
                initiator: a,
                instance: 7,
            },
            members: vec![a],
            reserved: [a].into(),
            addresses: [(2, [10, 0, 0, 2].into())].into(),
        }),
        Message::Barrier {},
    ]
}

#[test]
fn every_message_is_decoded() {
    for message in samples() {
        assert_eq!(Message::decode(&message.encode()), Ok(message));
    }
}

#[test]
fn unlock_has_documented_layout() {
    let unlock = samples().swap_remove(7).encode();
    let mut expected = b"NCSQ\x01\0\x09\0\x05\0\0\0\x06\0\0\0\0\0\0\0\x08\0\0\0".to_vec();
    expected.extend(b"pool\0one");
    assert_eq!(unlock, expected);
}

#[test]
fn message_of_wrong_length_is_refused() {
    for message in samples() {
        let mut bytes = message.encode();
        for len in 0..bytes.len() {
            assert_eq!(
                Message::decode(&bytes[..len]),
                Err(WireError::Truncated),
                "{message:?}"
            );
        }
        bytes.push(0);
        assert_eq!(
            Message::decode(&bytes),
            Err(WireError::Invalid),
            "{message:?}"
        );
    }
}

#[test]
fn message_of_other_version_is_unknown() {
    let bytes = Message::Leaving { node: 1 }.encode();
    for (at, what) in [(0, b'X'), (4, 2), (5, 1), (6, 0), (6, 18), (7, 1)] {
        let mut other = bytes.clone();
        other[at] = what;
        assert_eq!(
            Message::decode(&other),
            Err(WireError::Unknown),
            "byte {at} = {what}"
        );
    }
}

#[test]
fn false_count_allocates_nothing() {
    let mut announcement = samples().swap_remove(0).encode();
    announcement[24..28].fill(0xff);
    assert_eq!(Message::decode(&announcement), Err(WireError::Truncated));
}

#[test]
fn fragment_beyond_limits_is_refused() {
    let fragment = |index, count, len| {
        let bytes = vec![0; len];
        let (target, fragment) = (
            Address { node: 1, pid: 1 },
            Fragment {
                index,
                count,
                bytes,
            },
        );
        Message::decode(
            &Message::Snapshot {
                target,
                instance: 0,
                serial: 0,
                fragment,
            }
            .encode(),
        )
        .is_ok()
    };
    assert!(fragment(0, 1, MAX_FRAGMENT_LEN));
    assert!(!fragment(1, 1, 1));
    assert!(!fragment(0, 0, 0));
    assert!(!fragment(0, MAX_FRAGMENTS + 1, 1));
    assert!(!fragment(0, 1, MAX_FRAGMENT_LEN + 1));
}

#[test]
fn node_beyond_32_is_refused() {
    let ip = IpAddr::from([10, 0, 0, 1]);
    let verdict = |joins, addresses| {
        Message::Verdict(Verdict {
            ring: 8,
            together: 1,
            steps: Vec::new(),
            joins,
            addresses,
        })
    };
    for (last, is_valid) in [(32, true), (33, false)] {
        let addresses = (1..=last).map(|node| (node, ip)).collect();
        for message in [
            Message::JoinAnnounce(JoinAnnounce {
                instance: 1,
                ring: 8,
                addresses,
            }),
            verdict(Some([(last, 1)].into()), [].into()),
            verdict(None, [(last, ip)].into()),
        ] {
            let decoded = Message::decode(&message.encode());
            assert_eq!(decoded.is_ok(), is_valid, "{message:?}");
        }
    }
}

proptest! {
    #[test]
    fn random_bytes_never_panic(mut bytes in prop::collection::vec(any::<u8>(), 8..200), kind in 0..19u8) {
        bytes[..8].copy_from_slice(&[b'N', b'C', b'S', b'Q', 1, 0, kind, 0]);
        if let Ok(message) = Message::decode(&bytes) {
            prop_assert_eq!(message.encode(), bytes);
        }
    }

    #[test]
    fn flipped_bit_changes_the_message(
        which in 0..samples().len(), at in any::<prop::sample::Index>(), bit in 0..8u8
    ) {
        let sample = samples().swap_remove(which);
        let mut bytes = sample.encode();
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        prop_assert_ne!(Message::decode(&bytes), Ok(sample));
    }
}
