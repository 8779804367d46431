//! Runs a `TEST` of a library's directory; `tests/support/include/test.h` shows its forms.

use std::path::Path;
use std::process::Command;

use quorate_testkit::command::printed;
use quorate_testkit::compile::declared_output;
use quorate_testkit::host_test::assert_output;
use quorate_testkit::{CProgram, Cluster, Library, source_root};

pub(crate) const LIBRARIES: [&str; 6] = ["cfg", "cmap", "cpg", "ncssdk", "quorum", "votequorum"];

/// Runs the test on node 1, with the original library if there is one, and with ours.
pub(crate) fn run(cluster: &Cluster, library: &str, file: &str, test: &str) {
    let symbol = match library {
        "ncssdk" => return crate::ncssdk::cases::run_test(cluster, file, test),
        "cfg" => "corosync_cfg_initialize".to_owned(),
        _ => format!("{library}_initialize"),
    };
    let program = CProgram::new(&format!("{library}-{file}"))
        .source(&format!("tests/dropin/{library}/{file}.c"))
        .with_test_main()
        .flag(&format!("-DLIBRARY_SYMBOL={symbol:?}"))
        .flag("-Wl,--no-as-needed")
        .link(library)
        .link("corosync_common")
        .build();
    let declared = Library::BOTH.map(|library| declared_output(&program, test, library));
    let declares_ours = declared[1].is_some();
    for (library, declared) in Library::BOTH.into_iter().zip(declared) {
        let command = cluster.node(1).command(&program).with_args([test]);
        match declared {
            Some(declared) => assert_output(cluster, library, command, &declared),
            None if declares_ours => {}
            None => {
                let outcome = cluster.outcome(library, command);
                assert!(
                    outcome.is_good(),
                    "{library:?}: not all checks hold; {outcome}"
                );
            }
        }
    }
}

#[quorate_testkit::test("grep")]
fn every_test_is_in_directory_that_runs_it() {
    let mut grep = Command::new("grep");
    grep.args([
        "-rl",
        "--include=*.[ch]",
        "--include=*.cpp",
        r"^\s*TEST\s*(",
    ]);
    grep.current_dir(source_root().join("tests/dropin"));
    for file in printed(&grep.output().expect("grep starts")).lines() {
        let mut directories = LIBRARIES.into_iter().chain(["host_programs"]);
        let is_searched = directories.any(|it| Path::new(file).parent() == Some(Path::new(it)));
        assert!(
            is_searched && file.ends_with(".c"),
            "the TEST in tests/dropin/{file} never runs; move it to a C file of a library's directory"
        );
    }
}
