//! The original library and ours, each with corosync and with a simulated node: the same program
//! prints the same in all four combinations.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{config, printed, simulated, unprivileged};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Library, Load, Shell};

use super::start_steady;

const NEEDS: &str = "cluster dropin corosync-quorumtool setpriv";

#[quorate_testkit::test(NEEDS)]
fn calls_on_one_node_return_same() {
    calls(1);
}

#[quorate_testkit::test(NEEDS)]
fn calls_on_three_nodes_return_same() {
    calls(3);
}

/// The output of a program in all four combinations.
#[derive(Clone, Debug)]
struct Matrix {
    /// With corosync, in the order of [`Library::BOTH`].
    real: [String; 2],
    /// With a simulated node, in the same order.
    simulated: [String; 2],
}

impl Matrix {
    /// The part of the output that must be equal: everything in one cluster, all but the ring's
    /// sequence numbers in different ones.
    fn pairs(&self) -> [(&'static str, String, String); 3] {
        let [original, ours] = self.real.clone();
        let [by_c, by_us] = self.simulated.clone();
        let across = [&original, &by_c].map(|text| without_rings(text));
        let [real, simulated] = across;
        [
            ("our library with corosync", original, ours),
            ("the C library, simulated", real, simulated),
            ("our library, simulated", by_c, by_us),
        ]
    }

    /// Compares all four.
    fn check(&self, what: &str) {
        for (cell, expected, got) in self.pairs() {
            assert_same(&format!("{what}, {cell}"), &expected, &got);
        }
    }
}

/// A difference in any line of any output is detected, except ring numbers between clusters.
#[quorate_testkit::test]
fn different_output_is_detected() {
    let text = |ring: &str| format!("getinfo = CS_OK\n  event nodes ring=1.{ring} nodes=1\nend\n");
    let same = Matrix {
        real: [text("+0"), text("+0")],
        simulated: [text("+4"), text("+4")],
    };
    same.check("the same");
    for cell in 0..4 {
        for (part, other) in [
            ("= CS_OK", "= CS_ERR_LIBRARY"),
            ("nodes=1", "nodes="),
            ("end\n", ""),
            ("1.+", "1.+9"),
        ] {
            let mut matrix = same.clone();
            let both = if cell < 2 {
                &mut matrix.real
            } else {
                &mut matrix.simulated
            };
            both[cell % 2] = both[cell % 2].replace(part, other);
            let seen = matrix.pairs().iter().any(|(_, one, other)| one != other);
            assert!(seen, "cell {cell}: {part} became {other}");
        }
    }
}

/// The command line of a program with a library.
fn with(library: Library, program: &Path, arguments: &[&str]) -> Vec<OsString> {
    let mut directory = OsString::from("LD_LIBRARY_PATH=");
    directory.push(library.find().expect("it is there"));
    let mut words = vec!["env".into(), directory, program.into()];
    words.extend(arguments.iter().map(OsString::from));
    words
}

/// The output of a program, after a check that it used the library.
fn printed_with(library: Library, output: &Output) -> String {
    let text = printed(output);
    let _ = library.check_first_line(&String::from_utf8_lossy(&output.stderr));
    text
}

/// Every function of the libraries, with success and errors.
fn calls(nodes: usize) {
    let votequorum = program("votequorum", "calls");
    let quorum = program("quorum", "calls");
    let shell = Shell::new("matrix");
    let config = config(&shell, nodes);
    let cluster = start_steady(Cluster::on_any_transport().nodes(nodes));
    for (program, section) in [
        (&votequorum, "handles"),
        (&votequorum, "contexts"),
        (&votequorum, "infos"),
        (&votequorum, "tracking"),
        (&votequorum, "dispatches"),
        (&votequorum, "expectations"),
        (&votequorum, "votes"),
        (&votequorum, "device"),
        (&quorum, "handles"),
        (&quorum, "contexts"),
        (&quorum, "models"),
        (&quorum, "tracking"),
        (&quorum, "dispatches"),
    ] {
        let real = Library::BOTH.map(|library| {
            let mut command = cluster.node(1).command(program).with_args([section]);
            library.apply(&mut command, Load::Path);
            printed_with(library, &command.output().expect("it runs"))
        });
        let simulated = Library::BOTH.map(|library| {
            let output = simulated(&config, &with(library, program, &[section]));
            printed_with(library, &output)
        });
        let matrix = Matrix { real, simulated };
        matrix.check(section);
        let lines = matrix.real[0].lines().count();
        assert!(lines > 3, "{section} printed {lines} lines");
    }
}

/// A program of `tests/SERVICE`, which is linked with the library of this service.
fn program(service: &str, name: &str) -> PathBuf {
    CProgram::new(&format!("{service}-{name}"))
        .source(&format!("tests/dropin/{service}/{name}.c"))
        .link(service)
        .build()
}

/// The output of `watch` on node 1 of a simulated cluster with these steps.
fn watch_simulated(
    library: Library,
    program: &Path,
    arguments: &[&str],
    nodes: u32,
    steps: &[&str],
) -> String {
    let step = |operation: &&str| {
        formatdoc! {r#"
            [[step]]
            pace = "idle"
            {operation}
        "#}
    };
    let steps: String = steps.iter().map(step).collect();
    let shell = Shell::new("matrix");
    let scenario = shell.path("scenario.toml");
    let text = formatdoc! {r#"
        [cluster]
        nodes = {nodes}
        {steps}"#};
    fs::write(&scenario, text).expect("it can be written");
    let start = ["--quiet", "--pace", "idle", "--scenario"].map(OsStr::new);
    let words = with(library, program, arguments);
    let mut arguments = start.to_vec();
    arguments.extend([scenario.as_os_str(), OsStr::new("--")]);
    arguments.extend(words.iter().map(OsString::as_os_str));
    printed_with(library, &unprivileged(&arguments))
}

/// The original has no limit.
#[quorate_testkit::test(NEEDS)]
fn dispatch_fails_for_more_than_512_nodes() {
    let program = program("votequorum", "watch");
    // Corosync 3.1 truncates the required 257 votes to 1, so every node starts quorate.
    let steps = [indoc! {r#"
        kill = 1
        [expect]
        violations = "any""#}];
    for (library, nodes, has_events) in [
        (Library::Original, 513, true),
        (Library::Ours, 512, true),
        (Library::Ours, 513, false),
    ] {
        let text = watch_simulated(library, &program, &["blocking"], nodes, &steps);
        assert_eq!(
            text.contains("event quorum"),
            has_events,
            "{library:?}, {nodes}: {text}"
        );
        assert!(text.contains("dispatch = CS_ERR_LIBRARY\n"), "{text}");
    }
}

/// Removes the sequence numbers of rings, which depend on timing.
pub(crate) fn without_rings(text: &str) -> String {
    let word = |word: &str| match word.split_once("ring=") {
        Some((before, ring)) => format!(
            "{before}ring={}",
            ring.split('.').next().unwrap_or_default()
        ),
        None => word.to_owned(),
    };
    let line = |line: &str| line.split(' ').map(word).collect::<Vec<_>>().join(" ") + "\n";
    text.lines().map(line).collect()
}
