//! Extra information of quorum devices (8.1.0): a device on node 1, a tracker on node 2.
//!
//! `qdevice_extra_info.expected` is the output with the library and daemon of corosync 3.2.0. If
//! `QUORATE_COROSYNC` is the prefix of such a build, the test compares with it again.

use std::fs;
use std::path::Path;

use quorate_testkit::any_cluster::AnyCluster;
use quorate_testkit::command::config_with;
use quorate_testkit::compare::assert_same;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{CProgram, Cluster, Library, Shell, source_root};

const DEVICE: &str = "device {\nmodel: net\nvotes: 1\n}";

#[quorate_testkit::test("cluster dropin setpriv")]
fn extra_info_is_delivered_the_same() {
    let program = CProgram::new("extra")
        .source("tests/simulator/conformance/qdevice_extra_info.c")
        .ours()
        .link("votequorum")
        .build();
    let file = source_root().join("tests/simulator/conformance/qdevice_extra_info.expected");
    let expected = fs::read_to_string(&file).expect("text");
    let shell = Shell::new("extra");
    let config = config_with(&shell, 2, DEVICE);
    let simulated = |library| {
        let stage = AnyCluster::with_compat("extra", &config, &["corosync-3.2"]);
        run_device(&stage, &program, library)
    };
    let real = |library| {
        let cluster = Cluster::on_any_transport().nodes(2).quorum(DEVICE).start();
        run_device(&AnyCluster::Real(cluster), &program, library)
    };
    assert_same("ours, simulated", &expected, &simulated(Library::Ours));
    if has_models(Library::Original) {
        assert_same("the original", &expected, &real(Library::Original));
        assert_same("ours, on a real daemon", &expected, &real(Library::Ours));
        assert_same(
            "the original, simulated",
            &expected,
            &simulated(Library::Original),
        );
    }
}

fn has_models(library: Library) -> bool {
    let bytes = fs::read(library.file()).expect("it can be read");
    let name = b"votequorum_model_initialize\0";
    bytes.windows(name.len()).any(|part| part == name)
}

/// The output of the device and the tracker.
fn run_device(stage: &AnyCluster, program: &Path, library: Library) -> String {
    let directory = library.find().expect("it is there");
    let library_path = format!("LD_LIBRARY_PATH={}", directory.display());
    let program = program.to_str().expect("UTF-8");
    let words = |role| ["env", &library_path, program, role].map(str::to_owned);
    let start = |node, role| {
        let words = words(role);
        stage.start(node, &words.each_ref().map(String::as_str))
    };
    stage.wait_members(&[1, 2], true);
    let mut watcher = start(2, "watch");
    watcher.wait_printed("that it tracks", |text| {
        text.contains("trackstart = CS_OK\n")
    });
    let mut device = start(1, "device");
    let both = [&mut device, &mut watcher].map(|started| {
        started.process.wait_for(LIMIT).expect("it ends");
        library.check_first_line(&started.text())
    });
    both.concat()
}
