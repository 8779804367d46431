//! Wrong values in every field of every message, systematically and at random.

use crate::leak_check::assert_no_leaks;
use crate::sessions::{FUNCTIONS, Function, LONG, SHORT, assert_harmless, options};
use quorate_client::{Error, IpcError};
use quorate_ipc::Service;
use quorate_proto::cpg::MembershipReply;
use quorate_testkit::daemon::{FakeDaemon, Fault, FaultTime, IpcType, MessageType, serve_client};
use quorate_testkit::random::{is_long, rounds};
use quorate_testkit::{Random, Suite};
use std::sync::{Arc, Mutex};

pub(crate) const SERVICES: [Service; 4] = [
    Service::VoteQuorum,
    Service::Quorum,
    Service::Cmap,
    Service::Cpg,
];

/// Conversations with several random faults each.
const RANDOM_CONVERSATIONS: usize = 1000;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (ipc_type, name) in IpcType::ALL {
        let mut test = |what: &str, act: fn(IpcType)| {
            suite.test_with(&format!("{what}{name}"), &ipc_type.needs(), move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| act(ipc_type)));
            });
        };
        test("each_fault_through_", each_fault);
        test("random_faults_through_", random_faults);
    }
}

/// What the daemon is to do, and what it has done.
#[derive(Default)]
struct Plan {
    /// The message of the conversation that the fault is for.
    number: usize,
    fault: Option<Fault>,
    /// Which fault of the test this is, from 1, and which was last committed.
    id: usize,
    committed: usize,
    sent: Vec<(MessageType, Vec<u8>)>,
}

fn daemon(ipc_type: IpcType, plan: &Arc<Mutex<Plan>>) -> FakeDaemon {
    let plan = Arc::clone(plan);
    FakeDaemon::start(&SERVICES, ipc_type, move |service, mut connection| {
        let (number, fault, id) = {
            let mut plan = plan.lock().unwrap();
            plan.sent.clear();
            (plan.number, plan.fault, plan.id)
        };
        connection.accept();
        let mut count = 0;
        serve_client(&mut connection, service, &mut |message_type, message| {
            let mut plan = plan.lock().unwrap();
            plan.sent.push((message_type, message.to_vec()));
            count += 1;
            let due = fault.filter(|_| count == number + 1);
            if due.is_some() {
                plan.committed = id;
            }
            due
        });
    })
}

fn each_fault(ipc_type: IpcType) {
    let plan = Arc::new(Mutex::new(Plan::default()));
    let daemon = daemon(ipc_type, &plan);
    let long_timeout = options(&daemon, LONG);
    let mut planned = 0;
    for function in &FUNCTIONS {
        plan.lock().unwrap().fault = None;
        if let Err(error) = (function.call)(&long_timeout) {
            panic!("{}: {error}", function.name);
        }
        let sent = plan.lock().unwrap().sent.clone();
        for (number, (message_type, message)) in sent.iter().enumerate() {
            let mut faults = Fault::all(message, ipc_type);
            // The rings' headers do not depend on the message, so two functions are enough.
            if ipc_type.has_rings() && matches!(function.name, "info" | "join") {
                faults.extend(Fault::headers());
            }
            if ipc_type.allows_truncation() {
                faults.extend(Fault::truncations(ipc_type));
            }
            // The short form has one of twenty, different ones for each message.
            let step = if is_long() { 1 } else { 20 };
            for fault in faults.into_iter().skip(planned % step).step_by(step) {
                planned += 1;
                {
                    let mut plan = plan.lock().unwrap();
                    (plan.number, plan.fault, plan.id) = (number, Some(fault), planned);
                }
                let context = (function.name, number, message_type, fault);
                let silent = may_silence(fault);
                let mut timeout = if silent { SHORT } else { LONG };
                let result = loop {
                    let result = (function.call)(&options(&daemon, timeout));
                    if plan.lock().unwrap().committed == planned {
                        break result;
                    }
                    // The daemon was too slow for the short timeout.
                    assert!(silent, "{context:?} has not happened");
                    timeout *= 2;
                };
                match result {
                    Ok(()) => {
                        assert!(
                            !must_fail(ipc_type, function, *message_type, message, fault),
                            "{context:?}"
                        );
                    }
                    Err(error) => assert_harmless(&error, &context),
                }
            }
        }
    }
    println!("{planned} faults");
    assert!(planned > rounds(2000), "only {planned} faults");
}

/// After what the client may wait for an answer in vain.
fn may_silence(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::Drop
            | Fault::WrongChannel
            | Fault::WrongNotification
            | Fault::Header(..)
            | Fault::Truncate(0)
    )
}

/// Whether all answers to a function are as long as their fields.
fn has_fixed_answers(function: &Function) -> bool {
    !matches!(function.name, "get" | "qdevice_extra_info")
}

/// What no client may take for a good answer.
fn must_fail(
    ipc_type: IpcType,
    function: &Function,
    message_type: MessageType,
    message: &[u8],
    fault: Fault,
) -> bool {
    let original = |at: usize| u32::from_ne_bytes(message[at..at + 4].try_into().unwrap());
    let reply = message_type == MessageType::Reply;
    let is_count = function.name == "join" && message.len() == MembershipReply::LEN;
    match fault {
        // A join goes on if the daemon refuses to count the members.
        Fault::Word(16, _) if is_count => false,
        // A refusal may come with the id of any.
        Fault::Word(at @ (0 | 16), value) => reply && original(16) == 1 && value != original(at),
        // Others may be shorter or longer than what they hold; a refusal needs no more than its header.
        Fault::Truncate(len) => {
            reply && (len < 24 || (original(16) == 1 && has_fixed_answers(function)))
        }
        Fault::Extend(_) => reply && has_fixed_answers(function),
        Fault::ChunkLen(len) => reply && !(24..=1 << 16).contains(&len),
        Fault::ChunkMagic(_) => true,
        Fault::Drop | Fault::WrongChannel | Fault::Close => reply,
        // Of the answer's ring the count, which is in the last page, or the answer itself; of
        // sockets the counts.
        Fault::TruncateFile(FaultTime::BeforeWrite | FaultTime::BeforePost, 2, _) => reply,
        Fault::TruncateFile(FaultTime::BeforePost, 3, 0) => reply,
        Fault::TruncateFile(FaultTime::BeforeWrite | FaultTime::BeforePost, 0, 0) => {
            reply && ipc_type == IpcType::Sockets
        }
        _ => false,
    }
}

fn random_faults(ipc_type: IpcType) {
    let log = Arc::new(Mutex::new((0, Vec::<(MessageType, Fault)>::new())));
    let daemon = FakeDaemon::start(&SERVICES, ipc_type, {
        let log = Arc::clone(&log);
        move |service, mut connection| {
            let mut random = Random::new(log.lock().unwrap().0);
            connection.accept();
            serve_client(&mut connection, service, &mut |message_type, message| {
                if random.below(2) == 0 {
                    return None;
                }
                let fault = Fault::any(&mut random, message, ipc_type);
                log.lock().unwrap().1.push((message_type, fault));
                Some(fault)
            });
        }
    });
    let options = options(&daemon, SHORT);
    let (mut failed, mut committed) = (0, 0);
    // On a busy machine many conversations time out before their first fault, so more of them follow.
    let planned = rounds(RANDOM_CONVERSATIONS) as u64;
    for seed in 0..20 * planned {
        if seed >= planned && committed > rounds(250) {
            break;
        }
        *log.lock().unwrap() = (seed, Vec::new());
        let mut random = Random::new(!seed);
        let function = &FUNCTIONS[random.below(FUNCTIONS.len())];
        if let Err(error) = (function.call)(&options) {
            failed += 1;
            assert_harmless(&error, &(function.name, seed, &log.lock().unwrap().1));
            assert!(
                !matches!(error, Error::Ipc(IpcError::Refused(_))),
                "seed {seed}: the connection was granted"
            );
        }
        committed += log.lock().unwrap().1.len();
    }
    println!("{committed} faults, {failed} errors");
    assert!(
        committed > rounds(250) && failed > rounds(100),
        "{committed} faults, {failed} errors"
    );
}
