//! The drop-in is the same from `make dropin` and from `quorate export`, and a packager can take it alone.

use std::os::unix::fs::symlink;

use quorate_testkit::{Shell, source_root};

const NEEDS: &str = "build make cc pkg-config readelf";

fn shell() -> Shell {
    let shell = Shell::new("dropin");
    symlink(source_root(), shell.path("source")).expect("the directory is writable");
    shell
}

#[quorate_testkit::test(NEEDS)]
fn export_equals_build_tree() {
    let shell = shell();
    shell.expect("quorate export out", 0, &[]);
    let describe = |lib: &str, pkgconfig: &str| {
        let script = format!(
            "(cd {pkgconfig}; grep -vE '^(prefix|libdir|includedir|preload)=' *.pc); cd {lib}; ls *.so*
            readelf --dynamic *.so.*.*.* | grep -E 'SONAME|RUNPATH|FLAGS|corosync'
            nm --dynamic --defined-only --format=just-symbols *.so.*.*.*"
        );
        shell.expect(&script, 0, &["NCS_Lock@@NCSSDK_1.0"])
    };
    assert_eq!(
        describe("out/lib", "out/lib/pkgconfig"),
        describe("source/build/lib", "source/build/pkgconfig")
    );
}

#[quorate_testkit::test(NEEDS)]
fn programs_start_without_library_path() {
    let shell = shell();
    shell.expect("quorate export 'with space'", 0, &[]);
    for directory in ["with space/lib/pkgconfig", "source/build/pkgconfig"] {
        let script = format!(
            r#"eval "cc source/tests/packaging/programs/ncs.c $(PKG_CONFIG_LIBDIR='{directory}' pkg-config --cflags --libs ncssdk)"
            env -i ./a.out"#
        );
        shell.expect(&script, 0, &["2 9 9 9 9 9 9 9 9 9\n"]);
    }
}

/// Links the code that `make` has compiled once more.
#[quorate_testkit::test(NEEDS)]
fn packagers_flags_reach_installed_libraries() {
    let shell = shell();
    let script = "export MAKEFLAGS= CFLAGS=-Wl,--build-id=0xc0ffee00 LDFLAGS=-Wl,-z,nodump
        make -C source dropin install-dropin CARGO=true BUILD=$PWD/build DESTDIR=$PWD PREFIX=/usr > /dev/null
        readelf --dynamic --notes usr/lib/*.so.*.*.*";
    let described = shell.expect(script, 0, &[]);
    for effect in ["c0ffee00", "NODUMP"] {
        assert_eq!(described.matches(effect).count(), 7, "{described}");
    }
    shell.expect("grep -r rpath usr/lib/pkgconfig", 1, &[]);
    assert_eq!(
        shell.expect("find usr -name 'quorate*' -o -name 'libquorate*'", 0, &[]),
        ""
    );
}

/// This test compiles the libraries.
#[quorate_testkit::test(NEEDS, "long git")]
fn builds_offline_from_vendored_crates() {
    let shell = shell();
    let script = "unset MAKEFLAGS CARGO_TARGET_DIR; git -C source archive HEAD | tar -x
        mkdir .cargo; cargo vendor --locked > vendor.toml 2> /dev/null; mv vendor.toml .cargo/config.toml
        CARGO_HOME=$PWD/empty CARGO_NET_OFFLINE=true make dropin install-dropin DESTDIR=$PWD PREFIX=/usr";
    let mut command = std::process::Command::new("sh");
    let output = crate::output_of(command.args(["-ec", script]).current_dir(shell.path("")));
    assert!(output.contains("Compiling quorate-ncs"), "{output}");
    assert!(!output.contains("Compiling quorate-scenario"), "{output}");
    assert!(shell.path("usr/lib/libncssdk.so").exists());
}
