//! What a misbehaving client does to corosync 3.1.7 with libqb 2.0.6. Each case proves the column
//! "corosync" of a row in the manual's table of misbehaving programs, and has its own daemon.
//! The number in a test's name is that of the weakness in the comments of `crates/ipc/tests`.

mod requests;
mod resources;
mod rings;
mod traced;

use std::any::Any;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::process::{ExitCode, Stdio};

use quorate_ipc::Service;
use quorate_proto::votequorum;
use quorate_testkit::hostile::raw_client::RawClient;
use quorate_testkit::{Cluster, Node, Process, Requirements, Suite, wait_until};
use zerocopy::IntoBytes as _;

/// The argument that makes this program an attacker.
pub(crate) const ATTACK: &str = "--attack";

/// Connections and files that an attacker holds until it exits.
type Held = Box<dyn Any>;
/// A name, what the attacker does, and what comes of it.
type Case = (&'static str, fn() -> Held, fn(&Node, &Attacker));

const LARGE: u32 = 32 << 20;
const VICTIM: &str = "/run/victim";

fn all() -> impl Iterator<Item = Case> {
    let cases = resources::CASES.into_iter().chain(rings::CASES);
    cases.chain(requests::CASES).chain(traced::CASES)
}

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (name, _, check) in all() {
        let mut needs = Requirements::of("cluster");
        if traced::CASES.iter().any(|case| case.0 == name) {
            needs = needs.and("strace");
        }
        suite.test_with(name, &needs, move || {
            let cluster = Cluster::on_any_transport().start();
            let node = cluster.node(1);
            let attacker = Attacker::start(node, name);
            check(node, &attacker);
        });
    }
    suite.test_with(
        requests::DEVICE,
        &Requirements::of("cluster"),
        requests::reply_to_disconnected_qdevice_crashes_daemon,
    );
}

/// Runs in a separate process on the node: attacks, prints `done`, and holds its resources.
pub(crate) fn attack(name: &str) -> ExitCode {
    if let Some((_, play)) = traced::ROLES.iter().find(|(role, _)| *role == name) {
        play();
        return ExitCode::SUCCESS;
    }
    let of_case = || Some(all().find(|case| case.0 == name)?.1);
    let of_device =
        (name == requests::DEVICE).then_some(requests::disconnect_during_register as fn() -> _);
    let Some(attack) = of_device.or_else(of_case) else {
        return ExitCode::FAILURE;
    };
    let _held = attack();
    println!("done");
    let _ = std::io::stdin().read(&mut [0]);
    ExitCode::SUCCESS
}

struct Attacker {
    _process: Process,
    output: Vec<String>,
    /// The descriptors of the daemon before the attack.
    descriptors_before: usize,
    /// The memory of the daemon before the attack, in KiB.
    memory_before: usize,
}

impl Attacker {
    fn start(node: &Node, name: &str) -> Self {
        wait_until_without_clients(node);
        let descriptors_before = descriptors(node);
        let memory_before = memory(node);
        let program = std::env::current_exe().expect("a running program has a path");
        let mut command = node.command(&program).with_args([ATTACK, name]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("the attacker starts");
        let mut output = Vec::new();
        for line in BufReader::new(process.stdout.take().expect("it is piped")).lines() {
            let line = line.expect("text");
            if line == "done" {
                return Self {
                    _process: process,
                    output,
                    descriptors_before,
                    memory_before,
                };
            }
            output.push(line);
        }
        panic!("the attack was not carried out: {output:?}");
    }
}

/// The probe that waits for a cluster exits before corosync has closed the probe's connection.
/// Until then, the daemon has one descriptor more than it will keep.
fn wait_until_without_clients(node: &Node) {
    const CONNECTED: &str = "03";
    let table = format!("/proc/{}/net/unix", node.daemon_pid());
    wait_until("corosync to close all connections", || {
        let sockets = fs::read_to_string(&table).expect("the daemon runs");
        // An accepted socket has the abstract name of its listener.
        let accepted = sockets
            .lines()
            .find(|row| row.contains(" @") && row.split_whitespace().nth(5) == Some(CONNECTED));
        accepted.map_or(Ok(()), |row| Err(row.to_owned()))
    });
}

fn descriptors(node: &Node) -> usize {
    let path = format!("/proc/{}/fd", node.daemon_pid());
    fs::read_dir(path).expect("the daemon runs").count()
}

/// Anonymous memory of the daemon in KiB.
fn memory(node: &Node) -> usize {
    let path = format!("/proc/{}/status", node.daemon_pid());
    let status = fs::read_to_string(path).expect("the daemon runs");
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"));
    let number = line.and_then(|line| line.split_whitespace().next());
    number
        .and_then(|number| number.parse().ok())
        .expect("a number")
}

fn daemon_crashes(node: &Node, _: &Attacker) {
    wait_until("the daemon's death", || match node.is_running() {
        true => Err("it runs".into()),
        false => Ok(()),
    });
}

fn stream(service: Service) -> UnixStream {
    let mut name = service.name().as_bytes().to_vec();
    name.resize(107, 0);
    let address = SocketAddr::from_abstract_name(name).expect("a name");
    UnixStream::connect_addr(&address).expect("corosync listens")
}

fn connect(service: Service) -> RawClient {
    RawClient::over(stream(service), 1 << 20)
}

fn send_getinfo(client: &mut RawClient) {
    client.put_request(votequorum::GetInfo::new(0).as_bytes());
    client.notify(1);
}
