//! Socket addresses that the preload library redirects, and others that it leaves unchanged.

use std::assert_matches;
use std::fs::{self, DirBuilder, Permissions};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use quorate_testkit::command::{finish, printed, spawn};
use quorate_testkit::{CProgram, Outcome, Suite};

fn main() -> ExitCode {
    Suite::declared().run()
}

/// A directory with listening sockets.
struct SocketDir {
    dir: PathBuf,
    _sockets: Vec<UnixListener>,
}

impl SocketDir {
    fn new(name: &str, sockets: &[&str]) -> Self {
        let dir = std::env::temp_dir().join(format!("quorate-{name}-{}", std::process::id()));
        DirBuilder::new().mode(0o700).create(&dir).unwrap();
        let bind = |name: &&str| UnixListener::bind(dir.join(name)).unwrap();
        Self {
            _sockets: sockets.iter().map(bind).collect(),
            dir,
        }
    }
}

impl Drop for SocketDir {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.dir).unwrap();
    }
}

fn preload() -> PathBuf {
    quorate_testkit::compile::shared_library("quorate-preload", "libquorate_preload.so")
}

fn program() -> PathBuf {
    CProgram::new("connect")
        .source("simulator/runtime/preload/tests/connect.c")
        .build()
}

/// The errno of a connection attempt to each address. The program ends with one without an address.
fn connect_errors(run_dir: &Path, addresses: &[&str]) -> Vec<i32> {
    let mut command = Command::new(program());
    command
        .env("LD_PRELOAD", preload())
        .env("QUORATE_RUN_DIR", run_dir);
    let text = printed(&finish(spawn(command.args(addresses))));
    let mut errors: Vec<i32> = text.lines().map(|line| line.parse().unwrap()).collect();
    assert_matches!(errors.pop(), Some(libc::EINVAL | libc::EFAULT));
    errors
}

#[quorate_testkit::test("cc")]
fn only_sockets_of_services_are_redirected() {
    let services = ["cmap", "cfg", "cpg", "quorum", "votequorum"];
    let sockets = SocketDir::new("services", &[&services[..], &["other", "quorumx"]].concat());
    let abstract_names = services.map(|name| format!("@{name}"));
    let names: Vec<_> = abstract_names.iter().map(String::as_str).collect();
    assert_eq!(connect_errors(&sockets.dir, &names), [0; 5]);
    // Other names, and names of services in addresses of another length, which the kernel does not match.
    let others = [
        "@other",
        "@quorumx",
        "@votequorum:13",
        "@votequorum:109",
        "@quor",
    ];
    let refused = [libc::ECONNREFUSED; 5];
    assert_eq!(connect_errors(&sockets.dir, &others), refused);
    let path = sockets.dir.join("other");
    let missing = sockets.dir.join("votequoru");
    let paths = [path.to_str().unwrap(), missing.to_str().unwrap()];
    let found = connect_errors(&sockets.dir, &paths);
    assert_eq!(found, [0, libc::ENOENT]);
}

#[quorate_testkit::test("cc")]
fn connect_is_unchanged_without_run_dir() {
    let sockets = SocketDir::new("without", &[]);
    // Fails if a real corosync runs, which serves the test as well.
    let name = [b"cpg", &[0; 104][..]].concat();
    let address = SocketAddr::from_abstract_name(name).unwrap();
    let _socket = UnixListener::bind_addr(&address);
    assert_eq!(connect_errors(Path::new(""), &["@cpg"]), [0]);
    assert_eq!(
        connect_errors(&sockets.dir, &["@cpg"]),
        [libc::ECONNREFUSED]
    );
}

#[quorate_testkit::test("cc")]
fn connect_fails_if_run_dir_is_missing_or_untrusted() {
    let sockets = SocketDir::new("trust", &["cmap"]);
    let connect = |dir: &Path| connect_errors(dir, &["@cmap"]);
    assert_eq!(connect(&sockets.dir.join("no")), [libc::ECONNREFUSED]);
    assert_eq!(connect(&program()), [libc::ENOTDIR]);
    fs::remove_file(sockets.dir.join("cmap")).unwrap();
    assert_eq!(connect(&sockets.dir), [libc::ECONNREFUSED]);
    for mode in [0o720, 0o702] {
        fs::set_permissions(&sockets.dir, Permissions::from_mode(mode)).unwrap();
        assert_eq!(connect(&sockets.dir), [libc::EACCES]);
    }
}

#[quorate_testkit::test("cc")]
fn run_dir_longer_than_sun_path_is_supported() {
    let sockets = SocketDir::new("long", &[]);
    let dir = sockets.dir.join("x".repeat(150));
    DirBuilder::new().mode(0o700).create(&dir).unwrap();
    // Bound where the name is short enough, and moved.
    let socket = UnixListener::bind(sockets.dir.join("cpg")).unwrap();
    fs::rename(sockets.dir.join("cpg"), dir.join("cpg")).unwrap();
    assert_eq!(connect_errors(&dir, &["@cpg"]), [0]);
    drop(socket);
}

#[quorate_testkit::test]
fn library_exports_only_functions_of_the_c_library() -> Outcome {
    let symbols = |library: &Path| {
        let mut nm = Command::new("nm");
        nm.args(["-D", "--defined-only"]).arg(library);
        let output = nm.output().ok()?;
        let text = String::from_utf8(output.stdout).unwrap();
        let names = text
            .lines()
            .filter_map(|line| line.split_whitespace().last());
        let names = names.map(|name| name.split('@').next().unwrap_or(name).to_owned());
        Some(names.collect::<Vec<_>>())
    };
    // The C library of this program.
    let maps = fs::read_to_string("/proc/self/maps").unwrap();
    let libc = maps.lines().find_map(|line| {
        line.split_whitespace()
            .last()
            .filter(|path| path.contains("/libc.so"))
    });
    let (Some(exported), Some(libc)) = (symbols(&preload()), libc) else {
        return Outcome::Skipped("nm or a shared C library is missing".into());
    };
    let libc = symbols(Path::new(libc)).unwrap();
    assert!(exported.iter().any(|name| name == "connect"));
    // Of glibc 2.33 to 2.39, of the sanitizers' runtimes, of libstdc++ and libqb, and the one that libquorate looks for.
    let known = [
        "_Fork",
        "arc4random",
        "arc4random_buf",
        "arc4random_uniform",
        "close_range",
        "closefrom",
        "fstat",
        "fstat64",
        "pidfd_spawn",
        "pidfd_spawnp",
        "__asan_default_options",
        "__asan_on_error",
        "__sanitizer_report_error_summary",
        "__ubsan_on_report",
        "_ZNSt13random_device9_M_getvalEv",
        "qb_ipcc_sendv",
        "quorate_is_preloaded",
        "quorate_redirect_connect",
    ];
    let others: Vec<_> = exported
        .iter()
        .filter(|name| !libc.contains(name) && !known.contains(&name.as_str()))
        .collect();
    assert!(others.is_empty(), "{others:?}");
    Outcome::Passed
}
