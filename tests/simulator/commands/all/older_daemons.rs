//! The command, libncssdk and `quorate-client` work with older daemons, and crash none.

use std::fs;
use std::process::{Command, Stdio};

use quorate_client::cmap::Map;
use quorate_client::quorum::Event;
use quorate_client::raw::CallbackSet;
use quorate_client::{Cfg, Cmap, CsError, Error, Options, Quorum, TrackFlags, VoteQuorum};
use quorate_ipc::Service;
use quorate_testkit::command::{executable, finish, printed, spawn};
use quorate_testkit::daemon::{OlderDaemon, Release};
use quorate_testkit::{CProgram, Library, Load, Process, Shell, Signal, wait_until};

const RELEASES: [Release; 3] = [Release::V2_4_6, Release::V3_0_4, Release::V3_1_0];

/// Runs a test with each release, which must survive it.
fn with_each(test: impl Fn(Release, &OlderDaemon)) {
    for release in RELEASES {
        let older = OlderDaemon::start(release);
        test(release, &older);
        assert_eq!(older.crash(), None, "{release:?}");
    }
}

fn options(older: &OlderDaemon) -> Options {
    Options {
        endpoint: older.daemon.endpoint(),
        timeout: None,
        busy_poll: false,
    }
}

fn quorate(older: &OlderDaemon, arguments: &[&str]) -> Command {
    let mut command = Command::new(executable());
    older.daemon.set_run_dir(command.args(arguments));
    command
}

/// A session that is made from a connection sends every request, as the C libraries do.
#[quorate_testkit::test]
fn unchecked_request_ends_daemon() {
    let older = OlderDaemon::start(Release::V2_4_6);
    let mut connecting = options(&older)
        .start(Service::Quorum, CallbackSet::UNKNOWN)
        .unwrap();
    let connection = wait_until("the handshake", || {
        connecting.advance().map_err(|error| error.to_string())
    });
    let error = Quorum::from(connection).select_model(1).unwrap_err();
    assert_eq!(error.code(), CsError::CS_ERR_LIBRARY);
    assert_eq!(older.crash(), Some((Service::Quorum, 4)));
}

#[quorate_testkit::test]
fn rust_quorum_session_reports_quorum() {
    with_each(|release, older| {
        let quorum = Quorum::connect(&options(older)).unwrap();
        quorum.track(TrackFlags::CURRENT).unwrap();
        let events: Vec<_> = quorum.queued_events().map(Result::unwrap).collect();
        let is_quorate = |event: &Event| matches!(event, Event::Quorum { quorate: true, .. });
        assert!(events.iter().any(is_quorate), "{events:?}");
        let is_list = |event: &Event| matches!(event, Event::NodeList { .. });
        assert_eq!(events.iter().any(is_list), release == Release::V3_1_0);
        assert_eq!(quorum.has_node_lists().unwrap(), release == Release::V3_1_0);
    });
}

#[quorate_testkit::test]
fn rust_request_that_daemon_lacks_returns_not_supported() {
    let is_refused = |result: Result<(), Error>| {
        result.is_err_and(|error| error.code() == CsError::CS_ERR_NOT_SUPPORTED)
    };
    with_each(|release, older| {
        let options = options(older);
        let cfg = Cfg::connect(&options).unwrap();
        assert!(is_refused(cfg.node_status(1).map(drop)));
        assert!(is_refused(cfg.track()) && is_refused(cfg.track_stop()));
        let votequorum = VoteQuorum::connect(&options).unwrap();
        assert!(is_refused(votequorum.set_qdevice_extra_info(b"extra")));
        assert!(is_refused(votequorum.qdevice_extra_info(1).map(drop)));
        if release == Release::V2_4_6 {
            let cmap = Cmap::connect(&options).unwrap();
            assert!(is_refused(cfg.reopen_log_files()));
            assert!(is_refused(cmap.select_map(Map::STATS)));
            cmap.select_map(Map::ICMAP).unwrap();
        }
    });
}

#[quorate_testkit::test]
fn status_and_watch_show_quorum() {
    with_each(|_, older| {
        for arguments in [&["status"][..], &["watch", "--corosync", "--once"]] {
            let output = quorate(older, arguments).output().unwrap();
            let text = printed(&output);
            assert!(text.to_lowercase().contains("quorate"), "{text}");
        }
    });
}

#[quorate_testkit::test]
fn record_writes_notifications() {
    with_each(|_, older| {
        let shell = Shell::new("older-record");
        let log = shell.path("recording.jsonl");
        let mut command = quorate(older, &["record", "--log", log.to_str().unwrap()]);
        let record = Process::new(command.stderr(Stdio::null()).spawn().unwrap());
        wait_until("a notification of libquorum", || {
            let text = fs::read_to_string(&log).unwrap_or_default();
            text.contains("quorum 1 ring").then_some(()).ok_or(text)
        });
        record.signal(Signal::SIGTERM);
    });
}

#[quorate_testkit::test("dropin cc")]
fn ncs_register_succeeds() {
    let member = CProgram::new("older-member").source("tests/dropin/ncssdk/ncs_member.c");
    let member = member.ours().link("ncssdk").build();
    with_each(|_, older| {
        let mut command = Command::new(&member);
        older.daemon.set_run_dir(command.arg("thread"));
        Library::Ours.apply(&mut command, Load::Path);
        let text = printed(&finish(spawn(&mut command)));
        assert!(text.ends_with("deregistered NCS_SUCCESS\n"), "{text}");
    });
}
