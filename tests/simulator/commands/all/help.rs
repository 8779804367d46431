//! `--help`: its width and its colors.

use quorate_testkit::Shell;
use quorate_testkit::command::config;

use crate::commands::in_source_tree;

#[quorate_testkit::test]
fn help_keeps_its_columns_in_a_narrow_terminal() {
    let listed = r"quorate --help | sed -n '/^Commands:/,/^  help /s/^  \([a-z]\+\) .*/\1/p'";
    let names = in_source_tree(listed);
    assert!(names.starts_with("run\n"), "{names}");
    for name in names.lines().filter(|name| *name != "help") {
        let help = in_source_tree(&format!("COLUMNS=72 quorate {name} --help"));
        assert!(
            help.lines().all(|line| line.chars().count() <= 72),
            "{help}"
        );
        let (_, examples) = help.split_once("Examples:\n").unwrap_or_default();
        // A line that the terminal's width has wrapped would begin otherwise, and could not be pasted.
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
