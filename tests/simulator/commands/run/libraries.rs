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
pub(crate) fn without_corosync(shell: &Shell, script: &str) -> String {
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
fn program_that_escapes_to_originals_is_named() {
    let shell = shell();
    shell.write("ends.toml", "cluster.nodes = 3\nexpect.exit_code = 0");
    let exec = "quorate serve --detach --owner $$ --name escape-$$; quorate exec --name escape-$$";
    let preload = format!("env LD_PRELOAD={}", Library::Original.file().display());
    for command in [
        "quorate run -q",
        "quorate search --runs 1 --steps 1 --operations partition --scenario ends.toml",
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
fn program_on_real_node_has_no_verdict() {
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
        125,
        &["'corosync-quorum' ran on corosync's client libraries"],
    );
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
