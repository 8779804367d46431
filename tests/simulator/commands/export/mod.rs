//! What `quorate export` prints. `tests/basic/export.rs` tests the files that it writes.

use quorate_testkit::Shell;

#[quorate_testkit::test("pkg-config script")]
fn export_warns_if_pkg_config_garbles_its_path() {
    let shell = Shell::new("export");
    for name in ["a-b_c.d+e=f@g^h~(i)", "é", "a b", "a&b", "50%", "[a]", "a!"] {
        let warning = shell.expect(&format!("quorate export '{name}'"), 0, &[]);
        let script = format!(
            "set -- $(PKG_CONFIG_PATH='{name}/lib/pkgconfig' pkg-config --libs-only-L libcpg)
            test -e ${{1#-L}}/libcpg.so"
        );
        assert_eq!(
            shell.run(&script).status.success(),
            warning.is_empty(),
            "{name}: {warning}"
        );
    }
}

#[quorate_testkit::test("pkg-config script")]
fn export_on_terminal_prints_next_line() {
    let script = r#"eval "$(script -qec 'quorate export sdk' /dev/null | tail -n 1 | tr -d '\r')"
        pkg-config --variable=preload quorate; command -v quorate"#;
    Shell::new("export").expect(
        script,
        0,
        &["/sdk/lib/libquorate_preload.so", "/sdk/bin/quorate"],
    );
}
