//! `quorate completions`.

use super::in_source_tree;

#[quorate_testkit::test("zsh fish")]
fn installed_completions_offer_commands() {
    let bash = r#"set +e; . packaging/completions/quorate.bash; COMP_WORDS=(quorate ""); COMP_CWORD=1
        _quorate quorate "" quorate; echo "${COMPREPLY[@]}""#;
    let fish = r#"fish --no-config -c 'source packaging/completions/quorate.fish; complete -C "quorate "'"#;
    // Outside of the line editor, stand-ins print what the function offers.
    let zsh = r#"zsh -fc 'compdef() { }; _arguments() { _quorate_commands }; _describe() { print -l $commands }
        . packaging/completions/quorate.zsh'"#;
    for script in [bash, fish, zsh] {
        let offered = in_source_tree(script);
        assert!(
            offered.contains("timeline") && !offered.contains("launch"),
            "{script}: {offered}"
        );
    }
}
