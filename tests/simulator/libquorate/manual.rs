//! Compiles and runs the examples of the manual pages. An example that no program of this directory uses is
//! a compiler error.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use indoc::indoc;
use quorate_testkit::{CProgram, Library, Shell, source_root};

use super::run_with;

/// Writes the examples of the pages with these prefixes to `examples.h`.
fn written(beginnings: &[&str], shell: &Shell) {
    let pages = fs::read_dir(source_root().join("man")).expect("it is there");
    let mut pages: Vec<PathBuf> = pages.map(|page| page.expect("one").path()).collect();
    pages.sort();
    pages.retain(|page| {
        let name = page.file_name().unwrap_or_default().to_string_lossy();
        name.ends_with(".3") && beginnings.iter().any(|begin| name.starts_with(begin))
    });
    let mut examples = String::new();
    for page in pages {
        let text = fs::read_to_string(&page).expect("text");
        if let Some((_, rest)) = text.split_once(".EX\n") {
            let (example, _) = rest.split_once(".EE").expect("it ends");
            examples += &example.replace("\\-", "-").replace("\\e", "\\");
        } else {
            let overview = text.contains("_overview 3");
            assert!(overview, "{} has no example", page.display());
        }
    }
    shell.write("examples.h", examples);
}

fn program(name: &str, shell: &Shell) -> CProgram {
    CProgram::new(name)
        .source(&format!("tests/simulator/libquorate/{name}.c"))
        .ours()
        .include(shell.directory())
}

fn printed(command: &mut Command) -> String {
    let output = command.output().expect("it starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    format!("{}{errors}", String::from_utf8_lossy(&output.stdout))
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn examples_work() {
    let shell = Shell::new("manual");
    let pages = [
        "votequorum_",
        "quorum_",
        "cmap_",
        "corosync_cfg_",
        "cpg_",
        "quorate_",
        "libquorate_",
        "cs_",
    ];
    written(&pages, &shell);
    let path = program("manual", &shell)
        .flag("-D_DEFAULT_SOURCE")
        .link("quorate")
        .link("votequorum")
        .link("quorum")
        .link("cmap")
        .link("cfg")
        .link("cpg")
        .link("corosync_common")
        .build();
    let scenario = shell.path("device.toml");
    let text = indoc! {r#"
        [cluster]
        nodes = 3
        compat = ["corosync-3.2"]
        [cluster.quorum]
        "device.model" = "net"
        "device.votes" = 1
    "#};
    fs::write(&scenario, text).expect("it can be written");
    let mut command = Command::new(&path);
    run_with(command.arg(scenario), Library::Ours);
    let text = printed(&mut command);
    for line in ["not tracked: CS_ERR_NOT_EXIST", "quorate: 1", "score 7"] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert!(!text.contains("already finalized"), "{text}");
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn ncs_examples_work() {
    let shell = Shell::new("manual");
    written(&["NCS_", "ncs_"], &shell);
    let path = program("manual_ncs", &shell)
        .flag("-D_DEFAULT_SOURCE")
        .flag("-pthread")
        .link("ncssdk")
        .link("quorate")
        .build();
    let mut command = Command::new(&path);
    run_with(&mut command, Library::Ours);
    let text = printed(&mut command);
    for line in ["epoch ", "held by the node with the bit 0x1"] {
        assert!(text.contains(line), "{line}: {text}");
    }
}
