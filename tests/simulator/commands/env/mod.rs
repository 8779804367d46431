//! `quorate env`.

use super::in_source_tree;

#[quorate_testkit::test]
fn env_json_has_variables_of_shell_form() {
    let output = in_source_tree(
        r#"quorate run -q -- sh -ec 'quorate env --json 2; eval "$(quorate env 2)"; echo "@$QUORATE_RUN_DIR@$LD_PRELOAD@$QUORATE_HOSTNAME"'"#,
    );
    let parts: Vec<_> = output.trim_end().split('@').collect();
    let object: serde_json::Value = serde_json::from_str(parts[0]).expect("it is JSON");
    assert_eq!(
        object,
        serde_json::json!({"QUORATE_RUN_DIR": parts[1], "LD_PRELOAD": parts[2], "QUORATE_HOSTNAME": parts[3]})
    );
}
