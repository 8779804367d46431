//! The file names and environment variables that the `quorate` command and the preload library
//! share, and the test of whether the library can be loaded into a program.

/// The file name of the preload library. The directory of a cluster from `quorate serve` has a link
/// of this name to the library.
pub const LIBRARY: &str = "libquorate_preload.so";

/// A way to write the end of the preload library's path for `dlopen`. It tells the library to leave
/// the process in real time, and only redirect its connections to the simulated node.
pub const ONLY_CONNECTING: &str = "/./libquorate_preload.so";

/// A way to write the end of that path in `LD_PRELOAD`. It tells the cluster that the process
/// descends from a test that runs in real time. Unlike a separate variable, it is inherited exactly
/// where the library is.
pub const BESIDE_REAL_TIME: &str = "/.//libquorate_preload.so";

/// The file in the cluster's directory in which the preload library lists the programs whose calls
/// it cannot intercept. An entry is the byte of an [`Obstacle`], the program's path, and a NUL.
pub const NOT_PRELOADED: &str = "not-preloaded";

/// The subdirectory of a cluster's directory in which programs keep their files. It contains
/// `QUORATE_SHARED_DIR` and each node's `QUORATE_NODE_DIR`, and may be a symbolic link.
pub const FILES: &str = "files";

/// The text before a node's id in the names of the node's two directories: the directory of its
/// sockets, and the directory of its files.
pub const NODE_PREFIX: &str = "node";

/// The `SOCK_SEQPACKET` socket in the cluster's directory at which a sandboxed program asks to be
/// connected to another program's abstract socket. A request is the abstract name, with the
/// program's socket as `SCM_RIGHTS`. The reply is an errno.
pub const CONNECTOR: &str = "connector";

/// The environment variable with the path of a file to which the preload library appends a line for
/// each report of a sanitizer.
pub const SANITIZER_LOG: &core::ffi::CStr = c"QUORATE_SANITIZER_LOG";

/// The environment variable with the path of a file to which a crashing process writes its
/// backtrace.
///
/// Each line is one frame, the innermost first: an address within a program or library in
/// hexadecimal, a space, and the path of that program or library.
pub const BACKTRACE: &core::ffi::CStr = c"QUORATE_BACKTRACE";

/// The datagram socket in a node's directory that takes the place of `/dev/log`. A private node has
/// a real `/dev/log` instead.
pub const SYSLOG: &str = ".syslog";

/// The environment variable that lets a debugger attach to a program. It names a socket in the
/// node's directory. Each new process connects to that socket, and waits until the connection ends.
pub const DEBUG_SOCKET: &core::ffi::CStr = c"QUORATE_DEBUG_SOCKET";

/// The environment variable with the path of a scenario. If a client program starts outside any
/// cluster, the preload library starts the program again in a cluster with this scenario.
pub const SCENARIO: &core::ffi::CStr = c"QUORATE_SCENARIO";

/// The environment variable with further command-line options for the cluster that [`SCENARIO`]
/// starts.
pub const OPTIONS: &core::ffi::CStr = c"QUORATE_OPTIONS";

/// The environment variable that keeps the preload library from putting [`SCENARIO`] and
/// [`OPTIONS`] back into a new program's environment. The `quorate` command sets it when it removes
/// these two on purpose, because they would start another cluster.
pub const CONSUMED: &core::ffi::CStr = c"QUORATE_SCENARIO_CONSUMED";

/// The prefixes of the file names of the libraries through which programs use corosync.
pub const CLIENT_LIBRARIES: [&str; 7] = [
    "libvotequorum.so",
    "libquorum.so",
    "libcmap.so",
    "libcfg.so",
    "libcpg.so",
    "libncssdk.so",
    "libquorate_clients.so",
];

/// The first argument with which the preload library executes the `quorate` command to start the
/// cluster of [`SCENARIO`]. The path of the program follows, and then the program's whole `argv`.
pub const PRELOADED: &core::ffi::CStr = c"--preloaded";

/// The subcommands of `quorate` that start other programs, and never use the machine's corosync. A
/// user may run one while the preload library and `QUORATE_SCENARIO` are still exported. The
/// command then executes itself again without that variable, which would start another cluster.
pub const STARTING_SUBCOMMANDS: [&str; 4] = ["run", "search", "serve", "exec"];

/// The paths at which to look for the `quorate` command, relative to the directory of libquorate or
/// of the preload library. They cover the output of `quorate export`, an installation and a built
/// source tree.
pub const COMMAND_PLACES: [&str; 5] = [
    "../bin/quorate",
    "../../bin/quorate",
    "quorate",
    "../../target/release/quorate",
    "../../target/debug/quorate",
];

/// The environment variable by which a process tells whether Quorate has started it directly. It
/// holds the id of the directly started process, and a number that identifies that process's
/// standard output. Descendants inherit the value, and compare it with their own id and output.
pub const FIRST_PROCESS: &core::ffi::CStr = c"QUORATE_FIRST_PROCESS";

/// The value that Quorate gives to the variable [`FIRST_PROCESS`] when it starts a program, whose
/// process id it does not know yet. The preload library overwrites it in the program's first
/// process.
pub const UNKNOWN_PROCESS: &str = "--------------------------------";

/// The environment variable with the decimal process id under which a test knows a program that it
/// has started. It is set on a private node. There the program's real id is different, because the
/// test's child is only a wrapper outside the node's PID namespace.
pub const ATTACHED: &core::ffi::CStr = c"QUORATE_ATTACHED";

/// Returns the process id by which the cluster knows a program, given the values of the variables
/// [`ATTACHED`] and [`FIRST_PROCESS`]. Returns 0 if neither variable has a valid value.
#[must_use]
pub fn program_id(attached: Option<&[u8]>, first: Option<&[u8]>) -> u32 {
    let of_attached = || core::str::from_utf8(attached?).ok()?.parse().ok();
    // The value of `FIRST_PROCESS` begins with the id in hexadecimal, with the lowest digit first.
    let of_first = || {
        let mut digits = first?.get(..8)?.iter().rev();
        digits.try_fold(0, |id, digit| {
            Some(id << 4 | char::from(*digit).to_digit(16)?)
        })
    };
    of_attached().or_else(of_first).unwrap_or(0)
}

/// Formats the name of the file in the cluster's directory to which a crashing process writes its
/// backtrace if the variable [`BACKTRACE`] is not set.
#[derive(Clone, Copy, Debug)]
pub struct BacktraceFile {
    pub node: u32,
    /// The process id as seen on the node.
    pub process: u32,
}

impl core::fmt::Display for BacktraceFile {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "backtrace-{}-{}", self.node, self.process)
    }
}

/// The values for "off" and "on" that Quorate gives to `PYTHONUNBUFFERED`. In each new program, the
/// preload library chooses "on" if standard output is still the one that Quorate has set up, and
/// "off" if it was redirected. The leading zeros tell these values from a user's, which the library
/// leaves alone.
pub const PYTHON_UNBUFFERED: [&str; 2] = ["000", "001"];

/// The file in the cluster's directory with the virtual time that each node owes for its attempts
/// to connect to corosync. Each attempt costs time, because time would otherwise stand still during
/// a retry loop. The count is in a file because a retry loop in a shell makes each attempt in a new
/// process.
pub const DEBTS: &str = "debts";

/// The file beside the sockets of a private node that says where to find the node's namespaces. The
/// file is empty while the node has no namespaces.
pub const NAMESPACES: &str = "namespaces";

/// The file in a node's directory that says how to enter its own network, unless the node is private.
pub const NETWORK: &str = "network";

/// The directory of a private node in which every account finds the cluster's files that the preload
/// library needs. Only one account can enter the cluster's directory.
pub const PUBLIC: &core::ffi::CStr = c"/dev/shm/.quorate";

/// The names of corosync's sockets.
pub const SERVICES: [&str; 5] = ["cmap", "cfg", "cpg", "quorum", "votequorum"];

/// The directories that contain corosync's sockets if libqb is configured to use the file system in
/// place of abstract sockets.
pub const SOCKET_DIRECTORIES: [&str; 3] = ["/var/run/", "/run/", "/tmp/"];

/// A reason why the preload library cannot intercept a program's calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Obstacle {
    /// The program is statically linked, so no dynamic linker loads the library.
    Static = b's',
    /// The program is set-user-ID or set-group-ID, so the dynamic linker ignores `LD_PRELOAD`.
    SetId = b'u',
    /// The program is built for a CPU with another word size or byte order.
    Foreign = b'f',
    /// The library is loaded, but the program is written in Go, and makes system calls without the
    /// C library.
    Go = b'g',
}

/// The number of bytes at the start of an executable that [`Obstacle::of`] needs. They contain the
/// ELF program headers.
pub const HEAD_LEN: usize = 1024;

impl Obstacle {
    fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Static, Self::SetId, Self::Foreign, Self::Go];
        all.into_iter().find(|obstacle| *obstacle as u8 == byte)
    }

    /// Parses the content of the file [`NOT_PRELOADED`], and returns each obstacle with the path of
    /// its program.
    pub fn entries(file: &[u8]) -> impl Iterator<Item = (Self, &[u8])> {
        let entries = file
            .split(|byte| *byte == 0)
            .filter_map(<[u8]>::split_first);
        entries.filter_map(|(byte, path)| Some((Self::from_byte(*byte)?, path)))
    }

    /// Returns the obstacle as a clause for a message, such as `it is a static program`.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Static => "it is a static program",
            Self::SetId => "it is set-user-ID or set-group-ID",
            Self::Foreign => "it is for another CPU",
            Self::Go => "it is written in Go",
        }
    }

    /// Returns whether the executable at `path` is the dynamic linker, which `ldd` runs, or one of
    /// valgrind's tools, and `self` is `Static` or `Foreign`. The preload library cannot be loaded
    /// into such an executable, but that is harmless: it only loads another program, and the
    /// library with it.
    #[must_use]
    pub fn is_loader(self, path: &[u8]) -> bool {
        let mut parts = path.rsplit(|byte| *byte == b'/');
        let name = parts.next().unwrap_or_default();
        let is_linker = [&b"ld-linux"[..], b"ld64.so", b"ld.so"]
            .iter()
            .any(|start| name.starts_with(start));
        let is_tool = name.ends_with(b"-linux") && parts.next() == Some(b"valgrind");
        matches!(self, Self::Static | Self::Foreign) && (is_linker || is_tool)
    }

    /// Returns what keeps the preload library out of a program, judging by the `mode` of the
    /// program's file and by `head`, the file's first bytes. The two flags say whether the file's
    /// user and group are the real user and group of the process.
    #[must_use]
    pub fn of(mode: u32, [same_user, same_group]: [bool; 2], head: &[u8]) -> Option<Self> {
        // Linux ignores the set-user-ID and set-group-ID bits of a script.
        if head.starts_with(b"#!") {
            return None;
        }
        // The set-group-ID bit counts only together with the group's execute bit.
        if (mode & 0o4000 != 0 && !same_user) || (mode & 0o2010 == 0o2010 && !same_group) {
            return Some(Self::SetId);
        }
        // After the magic number come the ELF class (2 for 64 bits) and the byte order.
        let native = [2, if cfg!(target_endian = "big") { 2 } else { 1 }];
        if head.strip_prefix(b"\x7fELF")?.get(..2)? != native {
            return Some(Self::Foreign);
        }
        // Look for the program header that names a dynamic linker. The three offsets are those of
        // `e_phoff`, `e_phentsize` and `e_phnum` in the ELF header.
        const PT_INTERP: u32 = 3;
        let first = usize::try_from(u64::from_ne_bytes(field(head, 32)?)).ok()?;
        let [len, count] = [field(head, 54)?, field(head, 56)?].map(u16::from_ne_bytes);
        for index in 0..usize::from(count) {
            let kind = field(head, first.checked_add(index * usize::from(len))?)?;
            if u32::from_ne_bytes(kind) == PT_INTERP {
                return None;
            }
        }
        Some(Self::Static)
    }
}

/// Returns the `N` bytes at an offset, or `None` if `bytes` is too short.
fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}
