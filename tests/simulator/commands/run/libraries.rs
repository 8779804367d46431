//! Whose client libraries programs get, also on a machine without corosync's packages.

use std::fs;
use std::os::unix::fs::symlink;

use indoc::indoc;
use quorate_testkit::command::{errors, executable, printed};
use quorate_testkit::{CProgram, Library, Shell, source_root};

/// A directory with `./wrap`, which connects once, and `vendor LOG`, which prints whose library it has used.
fn shell() -> Shell {
    let shell = Shell::new("libraries");
    let wrap = CProgram::new("wrap")
        .source("tests/dropin/votequorum/wrap.c")
        .link("votequorum");
    symlink(wrap.build(), shell.path("wrap")).expect("the directory is writable");
    let vendor = "#!/bin/sh\nsed -n 's/.*\"library\":\"\\([a-z]*\\)\".*/\\1/p' \"$1\" | sort -u\n";
    shell.write("vendor", vendor);
    printed(&shell.run("chmod +x vendor"));
    shell
}

/// A script that runs with the distribution's client libraries, headers and pkg-config files hidden.
fn without_corosync(shell: &Shell, script: &str) -> String {
    let lib = Library::Original.find().expect("the library is required");
    let hide = format!(
        "mkdir -p layers; mount -t tmpfs none layers; mkdir layers/upper layers/work
         mount -t overlay -o userxattr,lowerdir={lib},upperdir=layers/upper,workdir=layers/work none {lib}
         rm {lib}/{{,pkgconfig/}}lib{{votequorum,quorum,cmap,cfg,cpg,corosync_common}}.*
         mount -t tmpfs none /usr/include/corosync\n",
        lib = lib.display()
    );
    shell.write("hidden.sh", hide + script);
    printed(&shell.run("unshare -rm bash -e hidden.sh"))
}

#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn option_and_key_replace_installed_libraries() {
    let shell = shell();
    shell.write(
        "ours.toml",
        indoc! {"
            libraries = 'quorate'
            cluster.nodes = 3
        "},
    );
    let served = "quorate serve --detach --owner $$ --name libraries-$$ --log log >&2";
    let exec = "quorate exec --name libraries-$$";
    for (command, expected) in [
        ("quorate run --log log", Library::Original),
        ("quorate run --log log --libraries quorate", Library::Ours),
        ("quorate run --log log --scenario ours.toml", Library::Ours),
        (
            "quorate run --log log --scenario ours.toml --libraries installed",
            Library::Original,
        ),
        (&format!("{served}; {exec}"), Library::Original),
        (
            &format!("{served} --libraries quorate; {exec}"),
            Library::Ours,
        ),
        (
            &format!("{served}; {exec} --libraries quorate"),
            Library::Ours,
        ),
    ] {
        // The program names the file that it has loaded, which is a link that ends with the cluster.
        let program = "sh -c 'realpath $(./wrap 2>&1 | sed -n \"s/^library: //p\")'";
        let script = format!("{command} -- {program}; ./vendor log");
        let vendor = match expected {
            Library::Original => "corosync",
            Library::Ours => "quorate",
        };
        let output = printed(&shell.run(&script));
        let (file, logged) = output
            .trim()
            .split_once('\n')
            .expect("the script prints two lines");
        assert_eq!(logged, vendor, "{command}");
        let is_original = Library::Original.file().as_os_str() == file;
        assert_eq!(
            is_original,
            expected == Library::Original,
            "{command}: {file}"
        );
    }
}

#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn find_keeps_libraries() {
    let script =
        "quorate search --libraries quorate -o found.toml -- sh -c './wrap; false' >&2 && exit 1
        quorate run --scenario found.toml --log log >&2 && exit 1
        ./vendor log";
    assert_eq!(printed(&shell().run(script)), "quorate\n");
}

#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn originals_beside_command_are_not_taken_for_ours() {
    let shell = shell();
    fs::create_dir_all(shell.path("usr/bin")).expect("the directory is writable");
    fs::copy(executable(), shell.path("usr/bin/quorate")).expect("the command can be copied");
    // As with /usr/bin/quorate, the libraries beside it are corosync's.
    let originals = Library::Original.find().expect("the library is required");
    symlink(originals, shell.path("usr/lib")).expect("the directory is writable");
    let script = "usr/bin/quorate run --libraries quorate --log log -- ./wrap >&2; ./vendor log";
    assert_eq!(printed(&shell.run(script)), "quorate\n");
}

#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn program_that_escapes_to_originals_gets_warning() {
    let shell = shell();
    let exec = "quorate serve --detach --owner $$ --name escape-$$; quorate exec --name escape-$$";
    let preload = format!("env LD_PRELOAD={}", Library::Original.file().display());
    for command in [
        "quorate run -q",
        "quorate search --runs 1 --steps 1 --operations partition",
        exec,
    ] {
        for start in ["", "env -i", "env LD_LIBRARY_PATH=/opt/lib", &preload] {
            let script =
                format!("{command} --libraries quorate -- {start} sh -c './wrap; sleep 0.1'");
            let output = shell.run(&script);
            let has_warning = errors(&output).contains("'wrap' ran on corosync's client libraries");
            assert_eq!(has_warning, !start.is_empty(), "{script}: {output:?}");
        }
    }
}

#[quorate_testkit::test("cluster user-namespaces")]
fn program_on_real_node_gets_warning() {
    let shell = Shell::new("libraries");
    shell.write(
        "one.toml",
        indoc! {"
            cluster.nodes = 1
            [[step]]
            connected = 1
            [[step]]
            after = '1s'
            heal = true
        "},
    );
    let script = "quorate run -q --real --libraries quorate --scenario one.toml --stop-at-end -- \
        env -u LD_LIBRARY_PATH corosync-quorumtool -m";
    shell.expect(
        script,
        0,
        &["'corosync-quorum' ran on corosync's client libraries"],
    );
}

#[quorate_testkit::test("cc patch")]
fn demo_prints_expected_output() {
    let shell = Shell::new("demo");
    let build = shell.path("demo").display().to_string();
    let script = format!(
        "QUORATE=$0 BUILD={build} CC=cc '{}/examples/demo.sh'",
        source_root().display()
    );
    let output = shell.expect(&script, 0, &[]).replace(&build, "build/demo");
    assert_eq!(output, include_str!("demo.txt"));
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn missing_libraries_are_supplied() {
    let script = "./wrap && exit 1
        quorate run --log log -- ./wrap; ./vendor log
        quorate search --runs 0 -- ./wrap
        quorate serve --detach --owner $$ --name missing-$$ >&2
        quorate exec --name missing-$$ -- ./wrap";
    let expected = "expected 3\nquorate\nexpected 3\n";
    assert_eq!(without_corosync(&shell(), script), expected);
}

/// As the programs of a corosync in /opt have it.
#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn own_run_path_precedes_supplied_libraries() {
    let shell = shell();
    let (lib, root) = (
        Library::Original.find().expect("the library is required"),
        source_root(),
    );
    printed(&shell.run(&format!(
        "mkdir opt; cp -L {lib}/lib{{votequorum.so.8,corosync_common.so.4}} opt
         cc -D_GNU_SOURCE -I{root}/tests/support/include {root}/tests/dropin/votequorum/wrap.c -o own \
             -Wl,--enable-new-dtags,-rpath,'$ORIGIN/opt',--no-as-needed -lvotequorum -lcorosync_common",
        lib = lib.display(),
        root = root.display(),
    )));
    let script = "quorate run --log log -- ./own; ./vendor log
        quorate serve --detach --owner $$ --name own-$$ --log served >&2
        quorate exec --name own-$$ --in-place own -- ./own; ./vendor served";
    let expected = "expected 3\ncorosync\n".repeat(2);
    assert_eq!(without_corosync(&shell, script), expected);
}

/// Runs the blocks of README.md as printed, in a directory with the layout of a built source tree.
/// Its first two commands have tests of their own: the demo's is above, and CI runs `cargo test`.
#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn readme_commands_print_what_it_shows() {
    let text = fs::read_to_string(source_root().join("README.md")).expect("README.md is text");
    let blocks = |language: &str| {
        let blocks = text.split("```").skip(1).step_by(2);
        Vec::from_iter(blocks.filter_map(|block| block.strip_prefix(language)))
    };
    let [link, pkg_config, preload, daemon] = blocks("sh\n")[..] else {
        panic!("README.md has other blocks");
    };
    let shell = Shell::new("readme");
    symlink(source_root().join("examples"), shell.path("examples"))
        .expect("the directory is writable");
    fs::create_dir_all(shell.path("target/debug")).expect("the directory is writable");
    symlink(executable(), shell.path("target/debug/quorate")).expect("the directory is writable");
    shell.write("watch.c", blocks("c\n").concat());
    shell.write("failover.toml", blocks("toml\n").concat());

    // Both builds of the program go through the test.
    let script =
        format!("exec 2>&1; cargo() {{ :; }}\n{link}{pkg_config}{preload}{daemon}{link}{preload}");
    assert_eq!(
        without_corosync(&shell, &script),
        blocks("text\n").concat().repeat(2)
    );

    let picture = source_root().join("docs/timeline.svg");
    if std::env::var_os("QUORATE_WRITE_PICTURE").is_some() {
        fs::copy(shell.path("timeline.svg"), &picture).expect("the picture is writable");
    }
    let shown = fs::read_to_string(picture).expect("the picture is text");
    assert_eq!(
        shell.read("timeline.svg"),
        shown,
        "QUORATE_WRITE_PICTURE=1 writes the picture"
    );

    let without_callback = format!("sed -i 's/&callbacks/NULL/' watch.c\n{pkg_config}{preload}");
    shell.expect(&without_callback, 123, &["this callback was NULL"]);
    let broken_daemon = format!("{pkg_config}{}", daemon.replace("cc ", "cc -DBUG "));
    shell.expect(&broken_daemon, 123, &["grep stopped state"]);
}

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

#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn finalize_ends_dispatch_while_time_stands_still() {
    let program =
        CProgram::new("joins_dispatcher").source("tests/simulator/virtual_time/joins_dispatcher.c");
    let script = format!(
        "quorate serve --detach --owner $$ --name join-$$ --pace manual --libraries quorate
        quorate exec --name join-$$ -- '{}'",
        program
            .flag("-pthread")
            .link("votequorum")
            .build()
            .display()
    );
    Shell::new("join").expect(&script, 0, &[]);
}
