//! Sessions and programs of a test in a simulated cluster.

use std::assert_matches;
use std::io::Read as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_test::client::{Cmap, Quorum, TrackFlags, quorum::Event};
use quorate_test::{Builder, Cluster, Error, Result, Signal};
use quorate_testkit::CProgram;
use tokio::io::{Interest, unix::AsyncFd};

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    command
}

fn is_loss(event: &Event) -> bool {
    matches!(event, Event::Quorum { quorate: false, .. })
}

#[test]
fn blocking_session_sees_partition_without_a_wait() -> Result {
    let cluster = Cluster::start(3)?;
    let quorum = Quorum::connect(&cluster.node(1).options()?)?;
    quorum.track(TrackFlags::CHANGES)?;
    cluster.partition(&[&[1], &[2, 3]])?;
    assert!(quorum.events().any(|event| is_loss(&event.unwrap())));
    Ok(())
}

#[test]
fn tokio_task_sees_partition() -> Result {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_io().build()?.block_on(async {
        let cluster = Cluster::start(3)?;
        let quorum = Quorum::connect(&cluster.node(1).options()?)?;
        quorum.track(TrackFlags::CHANGES)?;
        #[allow(
            deprecated,
            reason = "its successor is unsafe; a BorrowedFd stays open"
        )]
        let events = AsyncFd::with_interest(quorum.fd(), Interest::READABLE)?;
        cluster.partition(&[&[1], &[2, 3]])?;
        while !quorum.queued_events().any(|event| is_loss(&event.unwrap())) {
            events.readable().await?.clear_ready();
        }
        Ok(())
    })
}

#[test]
fn run_ends_at_virtual_time_of_exit() -> Result {
    let cluster = Cluster::start(3)?;
    let start = cluster.time()?;
    let script = "sleep 25; head -c 1000000 /dev/zero; echo done >&2; exit 3";
    let output = cluster.node(2).run(&mut shell(script))?;
    assert_eq!(output.status.code(), Some(3));
    assert_eq!(output.stdout.len(), 1_000_000);
    assert_eq!(output.stderr, b"done\n");
    assert_eq!(cluster.time()? - start, Duration::from_secs(25));
    Ok(())
}

/// The test is its own program.
#[test]
fn program_exits_on_loss_of_quorum() -> Result {
    if std::env::var_os("QUORATE_TEST_PROGRAM").is_some() {
        let options = quorate_test::client::Options::from_environment().unwrap();
        let quorum = Quorum::connect(&options)?;
        while quorum.quorate()? {
            std::thread::sleep(Duration::from_secs(1));
        }
        return Ok(());
    }
    let cluster = Cluster::start(3)?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["--exact", "program_exits_on_loss_of_quorum"]);
    command.env_clear().env("QUORATE_TEST_PROGRAM", "1");
    command.stdout(Stdio::null());
    let mut minority = cluster.node(1).spawn(&mut command)?;
    let mut majority = cluster.node(2).spawn(&mut command)?;
    cluster.partition(&[&[1], &[2, 3]])?;
    assert!(minority.wait()?.success());
    assert_eq!(majority.wait_timeout(Duration::from_secs(20))?, None);
    majority.signal(Signal::Term)?;
    assert_eq!(majority.wait()?.signal(), Some(15));
    Ok(())
}

#[test]
fn power_off_and_drop_kill_programs_and_their_daemons() -> Result {
    let cluster = Cluster::start(3)?;
    let mut command = shell("(setsid sleep 1000000 &); sleep 1000000");
    command.stdout(Stdio::piped());
    let mut first = cluster.node(1).spawn(&mut command)?;
    let mut second = cluster.node(2).spawn(&mut command)?;
    cluster.power_off(&[1])?;
    assert_eq!(first.wait()?.signal(), Some(9));
    // The pipe ends with the last process that has it.
    first.stdout.unwrap().read_to_end(&mut Vec::new())?;
    assert_eq!(second.try_wait()?, None);
    let (mut pipe, run_dir) = (second.stdout.unwrap(), cluster.node(2).run_dir()?);
    drop(cluster);
    pipe.read_to_end(&mut Vec::new())?;
    assert!(!run_dir.exists());
    Ok(())
}

#[test]
fn operations_change_the_cluster() -> Result {
    let cluster = Cluster::start(Builder::nodes(3).seed(7))?;
    assert_eq!(cluster.status()?.seed, 7);
    let members = || {
        cluster
            .wait_idle()
            .and_then(|()| Ok(cluster.node(1).status()?.members))
    };
    type Operation = fn(&Cluster, &[u32]) -> Result;
    let pairs: [(Operation, Operation); 4] = [
        (Cluster::kill, Cluster::up),
        (Cluster::leave, Cluster::up),
        (Cluster::pause, Cluster::resume),
        (Cluster::power_off, Cluster::power_on),
    ];
    for (remove, restore) in pairs {
        remove(&cluster, &[3])?;
        assert_eq!(members()?, [1, 2]);
        restore(&cluster, &[3])?;
        assert_eq!(members()?, [1, 2, 3]);
    }
    cluster.link_down(2, 0)?;
    assert_eq!(members()?, [1, 3]);
    cluster.link_up(2, 0)?;
    cluster.set_votes(1, 2)?;
    cluster.wait_until(|| cluster.node(2).status().unwrap().total_votes == 4)?;
    cluster.set_key(1, "test.key", Some("text"))?;
    let cmap = Cmap::connect(&cluster.node(1).options()?)?;
    assert_eq!(cmap.get("test.key")?, Some("text".into()));
    Ok(())
}

#[test]
fn set_votes_on_other_node_changes_total() -> Result {
    let cluster = Cluster::start(3)?;
    cluster.set_votes_on(1, 2, 3)?;
    cluster.wait_idle()?;
    assert_eq!(cluster.node(2).status()?.votes, 3);
    cluster.kill(&[1])?;
    assert!(cluster.set_votes_on(1, 2, 1).is_err());
    Ok(())
}

#[test]
fn signal_reaches_all_programs_of_one_node() -> Result {
    let cluster = Cluster::start(3)?;
    let start = |node| cluster.start_program(node, Command::new("sleep").arg("1000000"));
    let (first, second, mut other) = (start(1)?, start(1)?, start(2)?);
    cluster.signal(1, Signal::Term)?;
    for mut program in [first, second] {
        assert_eq!(program.wait()?.signal(), Some(15));
    }
    assert_eq!(other.try_wait()?, None);
    assert_matches!(cluster.signal(9, Signal::Term), Err(Error::UnknownNode(9)));
    Ok(())
}

#[test]
fn packet_loss_is_refused_as_not_simulated() -> Result {
    let error = Cluster::start(3)?.packet_loss(1, 10).unwrap_err();
    assert!(error.to_string().contains("does not model packet loss"));
    Ok(())
}

#[test]
fn errors_name_their_cause() -> Result {
    let cluster = Cluster::start(3)?;
    let text = |result: Result| result.unwrap_err().to_string();
    assert!(text(cluster.kill(&[9])).contains('9'));
    assert!(text(cluster.reload("absent.conf")).contains("absent.conf"));
    assert!(text(cluster.node(1).run(&mut Command::new("absent")).map(drop)).contains("absent"));
    assert_matches!(cluster.node(9).options(), Err(Error::UnknownNode(9)));
    assert_matches!(cluster.wait_until(|| false), Err(Error::Timeout(_)));
    assert!(text(Cluster::start(Builder::config("absent.conf")).map(drop)).contains("absent.conf"));
    Ok(())
}

#[test]
fn disk_and_date_of_node_fail() -> Result {
    let cluster = Cluster::start(2)?;
    let shell = |node, script: &str| {
        let script = format!("cd \"$QUORATE_NODE_DIR\"; {script}");
        cluster
            .node(node)
            .run(Command::new("sh").args(["-c", &script]))
    };
    let date = |node| {
        String::from_utf8_lossy(&shell(node, "date +%s").unwrap().stdout)
            .trim()
            .parse::<i64>()
            .unwrap()
    };
    cluster.clock_step(2, -30.0)?;
    assert_eq!(date(1) - date(2), 30);
    cluster.disk_error(1, quorate_test::Errno::NoSpace, Duration::from_secs(5))?;
    assert!(!shell(1, "printf n >file")?.status.success());
    cluster.advance(Duration::from_secs(5))?;
    cluster.lose_writes(true)?;
    assert!(
        shell(1, "for n in $(seq 40); do printf n >$n; done; sync 1")?
            .status
            .success()
    );
    cluster.power_off(&[1])?;
    assert_eq!(std::fs::read(cluster.node(1).directory()?.join("1"))?, b"n");
    assert!(shell(1, "cat *")?.stdout.len() < 40);
    Ok(())
}

/// Time waits for a thread at a breakpoint, but the test must get to command the debugger.
#[test]
fn spawn_returns_although_debugger_holds_program() -> Result {
    let debugger = CProgram::new("debugger").source("crates/test/tests/debugger.c");
    let cluster = Cluster::start(1)?;
    let mut program = cluster.node(1).spawn(&mut Command::new(debugger.build()))?;
    assert_eq!(program.try_wait()?, None);
    Ok(())
}
