//! Many clients at once, with corosync and with a simulated node.

use std::env;
use std::io::{BufRead, BufReader, Read, Write, stdin, stdout};
use std::process::{Child, Stdio};
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

use quorate_client::{Options, VoteQuorum};
use quorate_testkit::{CProgram, Cluster, Library, Load};

use crate::figures::{Ratio, median};
use crate::report::{Row, Unit};
use crate::startup::quorate;

/// Argument that makes this program a client with a number of connections, one thread each. 0 waits until
/// the cluster is quorate.
pub(crate) const MODE: &str = "clients";
const CALLS: usize = 40;
/// Total number of calls, the same for every number of clients.
const CALLS_OF_ONE: usize = 20_000;
const ROUNDS: usize = 5;
const TIMEOUT: Duration = Duration::from_mins(1);

fn connect(options: &Options) -> VoteQuorum {
    let start = Instant::now();
    loop {
        match VoteQuorum::connect(options) {
            Ok(client) => return client,
            Err(why) if start.elapsed() > TIMEOUT => panic!("no connection: {why}"),
            Err(_) => thread::sleep(Duration::from_millis(1)),
        }
    }
}

/// Whether all three nodes are members and quorate.
fn wait_until_ready(options: &Options) {
    let start = Instant::now();
    let client = connect(options);
    while !client
        .info(0)
        .is_ok_and(|info| info.total_votes == 3 && info.quorum == 2)
    {
        assert!(start.elapsed() < TIMEOUT, "the cluster is not quorate");
        thread::sleep(Duration::from_millis(1));
    }
}

/// The client program: connects, prints `open`, waits for a line, makes the calls and prints the
/// nanoseconds of all calls together and of each.
pub(crate) fn run(count: usize) {
    let options = Options::from_environment().expect("a good environment");
    wait_until_ready(&options);
    if count == 0 {
        return;
    }
    let clients: Vec<VoteQuorum> = (0..count).map(|_| connect(&options)).collect();
    let calls = if count == 1 { CALLS_OF_ONE } else { CALLS };
    println!("open");
    stdin().read_line(&mut String::new()).expect("a line");
    let barrier = Barrier::new(count + 1);
    let (elapsed, times) = thread::scope(|scope| {
        let threads: Vec<_> = clients
            .iter()
            .map(|client| scope.spawn(|| time_calls(client, calls, &barrier)))
            .collect();
        barrier.wait();
        let start = Instant::now();
        let times: Vec<f64> = threads
            .into_iter()
            .flat_map(|thread| thread.join().expect("a client"))
            .collect();
        (start.elapsed(), times)
    });
    let mut text = format!("{}\n", elapsed.as_nanos());
    for time in times {
        text.push_str(&format!("{time}\n"));
    }
    stdout().write_all(text.as_bytes()).expect("it is read");
}

fn time_calls(client: &VoteQuorum, calls: usize, barrier: &Barrier) -> Vec<f64> {
    barrier.wait();
    let call = |_| {
        let start = Instant::now();
        client.info(0).expect("an answer");
        start.elapsed().as_nanos() as f64
    };
    (0..calls).map(call).collect()
}

/// The nanoseconds of a run: the whole time divided by the calls, and the median of the calls.
struct Figures {
    call: f64,
    median: f64,
}

/// Starts the calls once all clients are connected.
fn play(client: &mut Child) -> Figures {
    let mut answers = BufReader::new(client.stdout.take().expect("it is piped"));
    let mut line = String::new();
    answers.read_line(&mut line).expect("it can be read");
    assert_eq!(line, "open\n", "the clients");
    let input = client.stdin.as_mut().expect("it is piped");
    writeln!(input, "go").expect("it is read");
    let mut text = String::new();
    answers.read_to_string(&mut text).expect("it can be read");
    let numbers: Vec<f64> = text
        .lines()
        .map(|line| line.parse().expect("a number"))
        .collect();
    let (elapsed, times) = numbers.split_first().expect("times");
    Figures {
        call: elapsed / times.len() as f64,
        median: median(times),
    }
}

fn simulated(count: usize) -> Figures {
    let mut child = quorate()
        .args(["run", "--quiet", "--nodes", "3", "--"])
        .arg(env::current_exe().expect("this program has a path"))
        .args([MODE, &count.to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("quorate can be run");
    let figures = play(&mut child);
    assert!(child.wait().expect("own child").success());
    figures
}

fn real(cluster: &Cluster, count: usize) -> Figures {
    let node = cluster.node(1);
    let this = env::current_exe().expect("this program has a path");
    let mut command = node.command(this).with_args([MODE, &count.to_string()]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut process = command.spawn().expect("it can be run");
    let figures = play(&mut process);
    assert!(process.wait().expect("own child").success());
    figures
}

pub(crate) fn measure() -> Vec<Row> {
    let cluster = Cluster::builder().system("sched_rr: yes").nodes(3).start();
    let compare = |what: &str, count, unit, of: fn(Figures) -> f64| {
        let round = |_| (of(real(&cluster, count)), of(simulated(count)));
        let (theirs, ours): (Vec<_>, Vec<_>) = (0..ROUNDS).map(round).unzip();
        let ratio = Ratio::of(&ours, &theirs);
        Row::new(what, unit, median(&theirs), median(&ours), ratio)
    };
    vec![
        compare("a call of one client", 1, Unit::Microseconds, |it| {
            it.median
        }),
        call_with_each_library(),
        compare("calls of 1,000 clients", 1000, Unit::PerSecond, |it| {
            it.call
        }),
    ]
}

/// A call of a C program on a simulated node, with the original library and with ours.
fn call_with_each_library() -> Row {
    let program = CProgram::new("call").source("benches/simulation/call.c");
    let program = program.link("votequorum").build();
    let time = |library: Library| {
        let mut command = quorate();
        library.apply(&mut command, Load::Path);
        command.args(["run", "--quiet", "--pace", "real", "--"]);
        let output = command.arg(&program).output().expect("quorate can be run");
        let printed = String::from_utf8_lossy(&output.stdout);
        printed
            .trim()
            .parse::<f64>()
            .expect("the program prints a number")
    };
    let round = |_| (time(Library::Original), time(Library::Ours));
    let (theirs, ours): (Vec<_>, Vec<_>) = (0..8 * ROUNDS).map(round).unzip();
    Row::new(
        "a call on a simulated node, with each client library",
        Unit::Microseconds,
        median(&theirs),
        median(&ours),
        Ratio::of(&ours, &theirs),
    )
}
