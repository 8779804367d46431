//! The child processes of this benchmark: daemon, attacker and client.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _, stdin, stdout};
use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use quorate_engine::{Compat, NodeId};
use quorate_ipc::Endpoint;
use quorate_sim::Cluster;
use quorate_sim::config::ClusterConfig;
use quorate_sim::daemon::SimDaemons;
use quorate_testkit::Process;
use quorate_testkit::hostile::attacks;
use quorate_testkit::hostile::good_client::GoodClient;

use crate::daemons::Daemon;
use crate::latencies::Round;

/// First argument of a child process; the second is its role.
pub(crate) const ROLE: &str = "--part";
pub(crate) const SERVE: &str = "serve";
const ATTACK: &str = "attack";
const CLIENT: &str = "client";

/// Printed by a child when it is ready.
const READY: &str = "begun";

/// Duration of a measurement.
const TIME: Duration = Duration::from_secs(1);
/// How often an idle daemon advances virtual time.
const PASS: Duration = Duration::from_millis(2);

/// Runs the role that the arguments name; false if there is none.
pub(crate) fn run_role(arguments: &[String]) -> bool {
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        [ROLE, SERVE] => serve(),
        [ROLE, ATTACK, name, first] => attack(name, first.parse().expect("a number")),
        [ROLE, CLIENT, daemon] => client(daemon),
        _ => return false,
    }
    true
}

/// Prints its run directory and serves until its input is closed.
fn serve() {
    let cluster = Cluster::new(ClusterConfig::with_nodes(1..=2), Compat::default(), 1);
    let mut daemons = SimDaemons::new(cluster, "/dev/shm".as_ref()).unwrap();
    daemons.with_cluster(Cluster::start_all).unwrap().unwrap();
    daemons.with_cluster(Cluster::run_until_idle).unwrap();
    println!("{}", daemons.run_dir(NodeId(1)).display());
    daemons
        .server()
        .watch(stdin().as_fd())
        .expect("a pipe can be watched");
    while !daemons.wait(Some(PASS)).expect("the system lets it wait") {
        daemons.serve(Some(Duration::ZERO)).expect("it serves");
        daemons
            .with_cluster(Cluster::run_until_idle)
            .expect("it serves");
        daemons.with_cluster(Cluster::take_log).expect("it serves");
    }
}

/// Attacks until it is killed.
fn attack(name: &str, first: usize) {
    let endpoint = Endpoint::from_environment();
    let (_, attack) = attacks::ALL
        .iter()
        .find(|(other, _)| *other == name)
        .expect("an attack");
    for round in (first..).step_by(2) {
        attack(&endpoint, round);
        if round == first {
            println!("{READY}");
        }
    }
}

/// Connects, waits for a line of input and calls all services repeatedly. Prints for each round, in
/// nanoseconds, the longest latency and how long client and daemon waited for a processor.
fn client(daemon: &str) {
    let mut client = GoodClient::new(&Endpoint::from_environment());
    println!("{READY}");
    stdin().read_line(&mut String::new()).expect("a line");
    let waited = || ["self", daemon].map(waited).iter().sum::<u64>();
    let start = Instant::now();
    let mut rounds = Vec::new();
    while start.elapsed() < TIME {
        let before = waited();
        let slowest = client.check_replies();
        rounds.push((slowest, waited() - before));
    }
    let mut out = stdout().lock();
    for (slowest, waited) in rounds {
        writeln!(out, "{} {waited}", slowest.as_nanos()).expect("standard output is open");
    }
}

/// Nanoseconds that a process waited for a processor; 0 if unknown.
fn waited(process: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{process}/schedstat")).unwrap_or_default();
    let number = text.split_whitespace().nth(1);
    number.and_then(|number| number.parse().ok()).unwrap_or(0)
}

/// The latencies of a client of one daemon while the other one is attacked.
pub(crate) fn measure(name: &str, attacked: &dyn Daemon, called: &dyn Daemon) -> Vec<Round> {
    // Connects before the attack, which may exhaust the pending connections.
    let mut program = called.client(&[CLIENT, &called.process()]);
    wait_for(&mut program);
    let mut attackers = ["0", "1"].map(|first| attacked.client(&[ATTACK, name, first]));
    attackers.iter_mut().for_each(wait_for);
    drop(program.stdin.take());
    let output = program.output();
    assert!(output.status.success(), "the program was not served");
    for attacker in &mut attackers {
        let state = attacker.try_wait().expect("own child");
        assert_eq!(state, None, "the attack has ended");
    }
    let lines = String::from_utf8(output.stdout).expect("text");
    let round = |line: &str| {
        let (slowest, waited) = line.split_once(' ').expect("two numbers");
        let [slowest, waited] = [slowest, waited].map(|number| {
            let nanoseconds = number.parse().expect("a number");
            Duration::from_nanos(nanoseconds)
        });
        Round { slowest, waited }
    };
    lines.lines().map(round).collect()
}

/// Waits until a child is ready.
fn wait_for(part: &mut Process) {
    let mut line = String::new();
    let output = part.stdout.as_mut().expect("it is piped");
    let read = BufReader::new(output).read_line(&mut line);
    assert!(read.is_ok() && line.trim_end() == READY, "it has ended");
}
