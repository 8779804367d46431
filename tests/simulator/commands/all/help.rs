//! `--help`: its width and its colors.

use std::process::Command;

use quorate_testkit::command::{config, executable, printed};
use quorate_testkit::{Shell, source_root};

/// Runs a script with the command in PATH.
pub(crate) fn in_source_tree(script: &str) -> String {
    let mut command = Command::new("bash");
    let script = format!("PATH=$(dirname \"$0\"):$PATH\n{script}");
    command
        .args(["-ec", &script, executable()])
        .current_dir(source_root());
    printed(
        &command
            .env_remove("NO_COLOR")
            .output()
            .expect("bash starts"),
    )
}

#[quorate_testkit::test]
fn help_keeps_its_columns_in_a_narrow_terminal() {
    for name in ["run", "serve", "search", "check", "ctl"] {
        let help = in_source_tree(&format!("COLUMNS=72 quorate {name} --help"));
        assert!(
            help.lines().all(|line| line.chars().count() <= 72),
            "{help}"
        );
        let (_, examples) = help.split_once("Examples:\n").expect("it has examples");
        let starts = ["  quorate ", "  eval ", "  # ", "      "];
        let is_whole =
            |line: &str| line.is_empty() || starts.iter().any(|start| line.starts_with(start));
        assert!(examples.lines().all(is_whole), "{examples}");
    }
}

#[quorate_testkit::test]
fn no_color_overrides_forced_colors() {
    let shell = Shell::new("colors");
    let file = config(&shell, 3);
    for (variables, has_colors) in [
        ("", false),
        ("CLICOLOR_FORCE=1", true),
        ("CLICOLOR_FORCE=1 NO_COLOR=1", false),
    ] {
        for words in [
            format!("check --other-machine {}", file.display()),
            "--help".to_owned(),
        ] {
            let output = in_source_tree(&format!("{variables} quorate {words}"));
            assert_eq!(output.contains('\x1b'), has_colors, "{variables} {words}");
        }
    }
}
