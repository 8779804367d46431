//! `quorate export` writes a directory that C programs can use, and leaves the user's files alone.

use std::os::unix::fs::symlink;

use quorate_testkit::{Shell, source_root};

#[quorate_testkit::test]
fn c_test_needs_only_the_directory() {
    let shell = Shell::new("export");
    symlink(source_root(), shell.path("source")).expect("the directory is writable");
    assert_eq!(
        shell.expect("quorate export out", 0, &[]),
        "",
        "no warning is expected"
    );
    // The shell stands in for pkg-config, which need not be installed.
    let script = r#"diff -r source/include out/include
        eval "$(sed -En '/^[a-z]+=/p; s/^(Libs|Cflags): (.*)/\1="\2"/p' out/lib/pkgconfig/quorate.pc)"
        cc source/tests/packaging/programs/control.c $Cflags $Libs
        env -i LD_PRELOAD=$preload ./a.out"#;
    assert_eq!(shell.expect(script, 0, &[]), "3 1 3 3 3 1\n");
}

/// The exported libraries are compiled with other settings than those of `make`.
#[quorate_testkit::test]
fn exported_libcfg_uses_at_most_16_kib_of_stack() {
    let shell = Shell::new("export");
    symlink(source_root(), shell.path("source")).expect("the directory is writable");
    // The preload library would add its own frames.
    let script = "quorate export out
        cc source/tests/basic/export/cfg_stack.c -Isource/tests/support/include -Iout/include -Lout/lib -lcfg -pthread
        quorate run -q -- env -u LD_PRELOAD LD_LIBRARY_PATH=out/lib ./a.out";
    shell.expect(script, 0, &["16 KiB or less"]);
}

#[quorate_testkit::test]
fn file_of_user_prevents_all_writing() {
    for (create, file) in [
        ("echo mine >", "out/lib/libcpg.so.4.1.0"),
        ("echo mine >", "out/lib/quorate-export.txt"),
        ("ln -s absent", "out/lib/libvotequorum.so.8"),
        ("mkfifo", "out/lib/libncssdk.so.1.0.0"),
        ("mkdir", "out/lib/libquorum.so"),
    ] {
        let shell = Shell::new("export");
        let before = shell.expect(
            &format!("mkdir -p out/lib; {create} {file}; ls -lRAi out"),
            0,
            &[],
        );
        shell.expect("quorate export out", 1, &[file, "nothing was written"]);
        assert_eq!(shell.expect("ls -lRAi out", 0, &[]), before);
    }
}

#[quorate_testkit::test]
fn moved_export_is_updated_unless_a_file_was_edited() {
    let shell = Shell::new("export");
    shell.expect(
        "quorate export old; quorate export old; mv old new; new/bin/quorate export new",
        0,
        &[],
    );
    assert!(shell.read("new/lib/pkgconfig/ncssdk.pc").contains("/new\n"));
    shell.write("new/include/ncssdk.h", "edited");
    shell.expect("quorate export new", 1, &["new/include/ncssdk.h"]);
    assert_eq!(shell.read("new/include/ncssdk.h"), "edited");
}

#[quorate_testkit::test]
fn failed_write_leaves_no_file() {
    let shell = Shell::new("export");
    shell.expect(
        "mkdir out; touch out/bin; quorate export out",
        1,
        &["out/bin: "],
    );
    assert_eq!(shell.expect("ls -A out/lib", 0, &[]), "pkgconfig\n");
}

#[quorate_testkit::test]
fn path_that_linker_cannot_read_is_refused() {
    let shell = Shell::new("export");
    shell.expect("quorate export a:b", 64, &["a:b: programs could not find"]);
    assert!(!shell.path("a:b").exists());
}

#[quorate_testkit::test]
fn copied_export_is_updated() {
    let shell = Shell::new("export");
    shell.expect("quorate export old", 0, &[]);
    for copy in [
        "cp -r old new",
        "cp -rL old new",
        "mkdir new; tar -c -C old . | tar -x -C new",
    ] {
        shell.expect(&format!("rm -rf new; {copy}; quorate export new"), 0, &[]);
        assert!(shell.read("new/lib/pkgconfig/ncssdk.pc").contains("/new\n"));
    }
    let edit = "cd new/include; sed s/a/b/ ncssdk.h > edited; touch -r ncssdk.h edited; mv edited ncssdk.h";
    shell.expect(
        &format!("{edit}; quorate export .."),
        1,
        &["new/include/ncssdk.h"],
    );
}

#[quorate_testkit::test]
fn path_with_parent_outlasts_working_directory() {
    let script = "mkdir -p a/b work; ln -s a/b link
        (cd work; quorate export ../link/../absent/../sdk); rm -r work link
        test $(sed -n s/^prefix=//p a/sdk/lib/pkgconfig/libcpg.pc) = $(realpath a/sdk)";
    Shell::new("export").expect(script, 0, &[]);
}

#[quorate_testkit::test]
fn manual_pages_are_included() {
    let manual = crate::exported().join("share/man");
    let read = |page| std::fs::read_to_string(manual.join(page)).expect("the page exists");
    assert!(read("man5/quorate-scenario.5").contains(".SH EXPECTATIONS"));
    assert!(read("man3/NCS_Register.3").contains("NCS_NOT_MEMBER"));
    assert_eq!(read("man3/cpg_leave.3"), ".so man3/cpg_join.3\n");
}
