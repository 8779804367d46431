//! Help texts, completion, colors and `env --json`.

use std::process::Command;

use quorate_testkit::command::{config, executable, printed};
use quorate_testkit::{Scratch, source_root};

/// Runs a script with the command in PATH.
fn shell(script: &str) -> String {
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
        let help = shell(&format!("COLUMNS=72 quorate {name} --help"));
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
    let scratch = Scratch::new("colors");
    let file = config(&scratch, 3);
    for (variables, has_colors) in [
        ("", false),
        ("CLICOLOR_FORCE=1", true),
        ("CLICOLOR_FORCE=1 NO_COLOR=1", false),
    ] {
        for words in [
            format!("check --other-machine {}", file.display()),
            "--help".to_owned(),
        ] {
            let output = shell(&format!("{variables} quorate {words}"));
            assert_eq!(output.contains('\x1b'), has_colors, "{variables} {words}");
        }
    }
}

#[quorate_testkit::test]
fn env_json_has_variables_of_shell_form() {
    let output = shell(
        r#"quorate run -q -- sh -ec 'quorate env --json 2; eval "$(quorate env 2)"; echo "@$QUORATE_RUN_DIR@$LD_PRELOAD"'"#,
    );
    let parts: Vec<_> = output.trim_end().split('@').collect();
    let object: serde_json::Value = serde_json::from_str(parts[0]).expect("it is JSON");
    assert_eq!(
        object,
        serde_json::json!({"QUORATE_RUN_DIR": parts[1], "LD_PRELOAD": parts[2]})
    );
}

#[quorate_testkit::test("zsh fish")]
fn installed_completions_offer_commands() {
    let bash = r#"set +e; . packaging/completions/quorate.bash; COMP_WORDS=(quorate ""); COMP_CWORD=1
        _quorate quorate "" quorate; echo "${COMPREPLY[@]}""#;
    let fish = r#"fish --no-config -c 'source packaging/completions/quorate.fish; complete -C "quorate "'"#;
    // Outside of the line editor, stand-ins print what the function offers.
    let zsh = r#"zsh -fc 'compdef() { }; _arguments() { _quorate_commands }; _describe() { print -l $commands }
        . packaging/completions/quorate.zsh'"#;
    for script in [bash, fish, zsh] {
        let offered = shell(script);
        assert!(
            offered.contains("timeline") && !offered.contains("launch"),
            "{script}: {offered}"
        );
    }
}
