//! The precautions of the Rust API that no C program can reach through the adapter.
//!
//! Each test starts this program again on a real node, where it runs one of [`PROGRAMS`].

use std::assert_matches;
use std::process::Stdio;
use std::time::Duration;
use std::{env, thread};

use quorate_client::cmap::Map;
use quorate_client::cpg::{Event, Guarantee};
use quorate_client::{CPG_ATOMIC_MAX, Cfg, Cmap, Cpg, CsError, Error, Options, VoteQuorum};
use quorate_testkit::{
    CProgram, Cluster, Library, Load, Node, NodeCommand, Requirements, Suite, Transport,
};

mod endings;
mod forks;

/// The argument with which this program runs on a node. The name of a function follows it.
pub(crate) const ROLE: &str = "--use-the-rust-api";

const GROUP: &str = "rust";

const IPC_TYPES: [&str; 2] = ["shm", "socket"];

macro_rules! named {
    ($($($module:ident)::+),* $(,)?) => { [$((stringify!($($module)::+), $($module)::+ as fn())),*] };
}

/// The programs that are whole tests.
const PROGRAMS: [(&str, fn()); 8] = named![
    endings::dropped_session_delivers_its_messages,
    event_with_locked_memory_maps_no_buffer,
    large_events_share_one_buffer,
    statistics_are_added_and_deleted,
    device_name_that_starts_with_nul_is_refused,
    forks::close_in_child_ends_its_waits,
    forks::child_of_sending_thread_is_not_blocked,
    forks::worker_leaves_connection_of_ended_thread_intact,
];

/// The programs that a test of this file accompanies.
const PARTS: [(&str, fn()); 4] = named![
    send_sizes_at_limits,
    endings::drop_waits_for_frozen_daemon,
    endings::close_ends_waits_and_then_waits_for_frozen_daemon,
    endings::every_ending_gives_up_after_timeout,
];

pub(crate) fn run_on_node(name: &str) {
    let mut programs = PROGRAMS.into_iter().chain(PARTS);
    let (_, program) = programs.find(|(it, _)| *it == name).expect("a program");
    // A program that hangs has failed.
    // SAFETY: alarm takes no pointers.
    unsafe { libc::alarm(120) };
    program();
}

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    for ipc_type in IPC_TYPES {
        let start = move || {
            Cluster::on_any_transport()
                .system(&format!("qb_ipc_type: {ipc_type}"))
                .start()
        };
        for (name, _) in PROGRAMS {
            let title = format!("{}/{ipc_type}", name.replace(' ', "").replace("::", "/"));
            suite.test_with(&title, &needs, move || run(start().node(1), name));
        }
        for (name, _) in &PARTS[1..] {
            let title = format!("{}/{ipc_type}", name.replace(' ', "").replace("::", "/"));
            suite.test_with(&title, &needs, move || endings::run(start().node(1), name));
        }
    }
}

fn command(node: &Node, name: &str) -> NodeCommand {
    let this = env::current_exe().expect("a running program has a path");
    node.command(this).with_args([ROLE, name])
}

fn run(node: &Node, name: &str) {
    let output = command(node, name)
        .output()
        .expect("this program starts again");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
}

fn options() -> Options {
    Options::from_environment().expect("no variable is set")
}

fn retry(call: impl Fn() -> Result<(), Error>) {
    while let Err(error) = call() {
        assert_eq!(error.code(), CsError::CS_ERR_TRY_AGAIN, "{error}");
        thread::sleep(Duration::from_millis(1));
    }
}

/// Joins the group with this number in place of the process id.
fn member(number: u32) -> Cpg {
    member_with(&options(), number)
}

fn member_with(options: &Options, number: u32) -> Cpg {
    let mut cpg = Cpg::connect(options).unwrap();
    cpg.rename(number);
    retry(|| cpg.join(GROUP));
    let has_joined = |event: &Event| matches!(event, Event::Confchg { .. });
    cpg.events().map(Result::unwrap).find(has_joined).unwrap();
    cpg
}

fn resource_usage() -> libc::rusage {
    // SAFETY: `usage` is plain data, and writable.
    unsafe {
        let mut usage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &mut usage);
        usage
    }
}

/// Any parameter of malloc fixes its threshold, above which each allocation is a new mapping.
fn event_with_locked_memory_maps_no_buffer() {
    const MESSAGES: usize = 100;
    let page_faults = || resource_usage().ru_minflt as usize;
    // SAFETY: neither function takes a pointer.
    unsafe {
        libc::mallopt(libc::M_TRIM_THRESHOLD, 128 << 10);
        assert_eq!(libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE), 0);
    }
    let cpg = member(1);
    let before = page_faults();
    for len in [100, 9000].repeat(MESSAGES / 2) {
        retry(|| cpg.multicast(&message(len)));
        cpg.events().next().unwrap().unwrap();
    }
    assert!(page_faults() - before < 5 * MESSAGES);
}

/// Two buffers of this size make malloc return its memory to the kernel after each message.
fn large_events_share_one_buffer() {
    const MESSAGES: i64 = 40;
    let cpg = member(1);
    let message = message(200_000);
    let before = resource_usage().ru_minflt;
    for _ in 0..MESSAGES {
        retry(|| cpg.multicast(&message));
        cpg.events().next().unwrap().unwrap();
    }
    // The rings and the first buffers need their pages once.
    let faults = resource_usage().ru_minflt - before;
    assert!(faults < 1000 + 10 * MESSAGES, "{faults}");
}

fn statistics_are_added_and_deleted() {
    let statistics = Cmap::connect(&options()).unwrap();
    statistics.select_map(Map::STATS).unwrap();
    // Corosync has these keys for each connection to the cfg service.
    statistics.track("stats.ipcs.service1.").unwrap();
    drop(Cfg::connect(&options()).unwrap());
    let events = statistics.events().map(Result::unwrap);
    let of_one_key = events.filter(|event| event.key.ends_with(".requests"));
    let values = of_one_key.map(|event| (event.old.is_some(), event.new.is_some()));
    assert_eq!(
        Vec::from_iter(values.take(2)),
        [(false, true), (true, false)]
    );
}

/// To corosync, that is the empty name, which the C libraries refuse.
fn device_name_that_starts_with_nul_is_refused() {
    let votes = VoteQuorum::connect(&options()).unwrap();
    assert_matches!(votes.qdevice_register("\0name"), Err(Error::Argument(_)));
}

/// Around the longest whole message, event and request, and the longest pair of fragments.
fn sizes_at_limits() -> impl Iterator<Item = usize> {
    const MIB: usize = 1 << 20;
    let limits = [CPG_ATOMIC_MAX, MIB - 200, MIB - 32, MIB, 2 * CPG_ATOMIC_MAX];
    limits.into_iter().flat_map(|limit| limit - 1..=limit + 1)
}

fn message(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at % 251) as u8).collect()
}

fn send_sizes_at_limits() {
    let sender = member(1);
    while sender.members(GROUP).unwrap().len() < 2 {
        thread::sleep(Duration::from_millis(10));
    }
    for message in sizes_at_limits().map(message) {
        let parts = message.chunks(400_000);
        retry(|| sender.multicast_parts(Guarantee::AGREED, parts.clone()));
        let is_message = |event: &Event| matches!(event, Event::Deliver { .. });
        sender
            .events()
            .map(Result::unwrap)
            .find(is_message)
            .unwrap();
    }
}

#[quorate_testkit::test("cluster dropin corosync/cpg.h")]
fn original_on_other_node_receives_sizes_at_limits() {
    let cluster = Cluster::builder()
        .nodes(2)
        .transport(Transport::Udpu)
        .token(30_000)
        .start();
    let program = CProgram::new("rust-api-receiver").link("cpg");
    let program = program
        .source("tests/dropin/clients/rust_api/receiver.c")
        .build();
    let mut command = cluster.node(2).command(program);
    Library::Original.apply(&mut command, Load::Path);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let receiver = command.spawn().expect("the program starts");
    run(cluster.node(1), "send_sizes_at_limits");
    let add = |sum: u32, byte| sum.wrapping_mul(31).wrapping_add(u32::from(byte));
    let line = |len| {
        format!(
            "{len} bytes, sum {:x}\n",
            message(len).into_iter().fold(0, add)
        )
    };
    let expected = String::from_iter(sizes_at_limits().map(line));
    assert_eq!(String::from_utf8_lossy(&receiver.output().stdout), expected);
}
