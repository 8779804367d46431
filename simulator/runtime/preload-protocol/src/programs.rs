//! What the command and the preload library agree on about programs.

/// The file name of the library. The directory of a served cluster has a link of this name to it.
pub const LIBRARY: &str = "libquorate_preload.so";

/// The end of a path under which the library only redirects connections, and leaves the program in real time. Unlike a
/// variable, this ends when `LD_PRELOAD` is set anew.
pub const ONLY_CONNECTING: &str = "/./libquorate_preload.so";

/// The file in the cluster's directory to which the library appends the programs that it cannot be loaded into: the
/// byte of an [`Obstacle`], the path, and a NUL.
pub const NOT_PRELOADED: &str = "not-preloaded";

/// The directory in the cluster's that has `QUORATE_SHARED_DIR` and each `QUORATE_NODE_DIR`, or a link to it.
pub const FILES: &str = "files";

/// What precedes a node's id in the names of its directories: that of its sockets, and that of its files.
pub const NODE_PREFIX: &str = "node";

/// The `SOCK_SEQPACKET` socket in the cluster's directory that connects a confined program to an abstract socket of
/// another one. A request is the abstract name, with the program's socket as `SCM_RIGHTS`; the reply is an errno.
pub const CONNECTOR: &str = "connector";

/// The variable with a file to which the library appends a line for each report of a sanitizer.
pub const SANITIZER_LOG: &core::ffi::CStr = c"QUORATE_SANITIZER_LOG";

/// The variable with a file to which a process that crashes writes its backtrace. Each line has an address within a
/// program or library in hexadecimal, a space, and the path of that file. The innermost frame comes first.
pub const BACKTRACE: &core::ffi::CStr = c"QUORATE_BACKTRACE";

/// The datagram socket in a node's directory that stands for `/dev/log`. A private node has a real `/dev/log` instead.
pub const SYSLOG: &str = ".syslog";

/// The variable of a program that may be debugged. It names a socket in the node's directory. Each new process connects
/// to that, and continues when the connection ends.
pub const DEBUG_SOCKET: &core::ffi::CStr = c"QUORATE_DEBUG_SOCKET";

/// The variable with a scenario, in which the library starts a program that is outside any cluster.
pub const SCENARIO: &core::ffi::CStr = c"QUORATE_SCENARIO";

/// The variable with further options for the cluster of [`SCENARIO`].
pub const OPTIONS: &core::ffi::CStr = c"QUORATE_OPTIONS";

/// The variable by which the command says that it has removed [`SCENARIO`] and [`OPTIONS`] on
/// purpose, so that the library does not restore them.
pub const CONSUMED: &core::ffi::CStr = c"QUORATE_SCENARIO_CONSUMED";

/// The beginnings of the file names of the libraries through which programs use corosync.
pub const CLIENT_LIBRARIES: [&str; 7] = [
    "libvotequorum.so",
    "libquorum.so",
    "libcmap.so",
    "libcfg.so",
    "libcpg.so",
    "libncssdk.so",
    "libquorate_clients.so",
];

/// The first argument with which the library executes the command for that. The program's file
/// follows, and then all arguments of the program, from its name on.
pub const PRELOADED: &core::ffi::CStr = c"--preloaded";

/// The subcommands that start other programs, and never use the machine's corosync.
pub const STARTING_SUBCOMMANDS: [&str; 4] = ["run", "search", "serve", "exec"];

/// Where the command is, relative to the directory of libquorate or of the preload library: in an
/// export or an installation, or in a built source tree.
pub const COMMAND_PLACES: [&str; 5] = [
    "../bin/quorate",
    "../../bin/quorate",
    "quorate",
    "../../target/release/quorate",
    "../../target/debug/quorate",
];

/// The variable that identifies a program's first process, and the standard output of that process.
pub const FIRST_PROCESS: &core::ffi::CStr = c"QUORATE_FIRST_PROCESS";

/// The initial value of [`FIRST_PROCESS`]. The library overwrites it in the first process.
pub const UNKNOWN_PROCESS: &str = "--------------------------------";

/// The variable with the id of the process that a test has attached, in decimal. It is set on a
/// private node, where that process is only a wrapper outside the node's PID namespace.
pub const ATTACHED: &core::ffi::CStr = c"QUORATE_ATTACHED";

/// Returns the id by which the cluster knows a program, given the values of [`ATTACHED`] and
/// [`FIRST_PROCESS`]. It is 0 without them.
#[must_use]
pub fn program_id(attached: Option<&[u8]>, first: Option<&[u8]>) -> u32 {
    let of_attached = || core::str::from_utf8(attached?).ok()?.parse().ok();
    // The value begins with the id in hexadecimal, with the lowest digit first.
    let of_first = || {
        let mut digits = first?.get(..8)?.iter().rev();
        digits.try_fold(0, |id, digit| {
            Some(id << 4 | char::from(*digit).to_digit(16)?)
        })
    };
    of_attached().or_else(of_first).unwrap_or(0)
}

/// The name of the file in the cluster's directory that stands for [`BACKTRACE`] in a process
/// without that variable.
#[derive(Clone, Copy, Debug)]
pub struct BacktraceFile {
    /// The node of the crashing process.
    pub node: u32,
    /// The id of that process on its node.
    pub process: u32,
}

impl core::fmt::Display for BacktraceFile {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "backtrace-{}-{}", self.node, self.process)
    }
}

/// Two spellings of 0 and 1 for `PYTHONUNBUFFERED`, by which the library tells the command's value
/// from the user's. The library switches between them as a process's standard output changes.
pub const PYTHON_UNBUFFERED: [&str; 2] = ["000", "001"];

/// The file in the cluster's directory in which the library charges each node for its attempts to
/// connect. A loop in a shell makes each attempt in a new process.
pub const DEBTS: &str = "debts";

/// The file beside a private node's sockets that has the address of its namespaces. It is empty while there are none.
pub const NAMESPACES: &str = "namespaces";

/// The names of corosync's sockets.
pub const SERVICES: [&str; 5] = ["cmap", "cfg", "cpg", "quorum", "votequorum"];

/// The directories of these sockets if libqb is configured to have them in the file system.
pub const SOCKET_DIRECTORIES: [&str; 3] = ["/var/run/", "/run/", "/tmp/"];

/// Why the library does not see a program's calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Obstacle {
    /// The program has no dynamic linker.
    Static = b's',
    /// It changes the user or the group.
    SetId = b'u',
    /// It is for another CPU.
    Foreign = b'f',
    /// The library is loaded, but the program is written in Go, and makes system calls without the C library.
    Go = b'g',
}

/// Bytes of a program that contain its program headers.
pub const HEAD_LEN: usize = 1024;

impl Obstacle {
    fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Static, Self::SetId, Self::Foreign, Self::Go];
        all.into_iter().find(|obstacle| *obstacle as u8 == byte)
    }

    /// The entries of the file [`NOT_PRELOADED`], each with its path.
    pub fn entries(file: &[u8]) -> impl Iterator<Item = (Self, &[u8])> {
        let entries = file
            .split(|byte| *byte == 0)
            .filter_map(<[u8]>::split_first);
        entries.filter_map(|(byte, path)| Some((Self::from_byte(*byte)?, path)))
    }

    /// `it is a static program`
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Static => "it is a static program",
            Self::SetId => "it is set-user-ID or set-group-ID",
            Self::Foreign => "it is for another CPU",
            Self::Go => "it is written in Go",
        }
    }

    /// Whether the program at this path is static only because it loads another one, and the library with it: the dynamic
    /// linker, which `ldd` runs, or a tool of valgrind.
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

    /// The obstacle of a file with this mode and these first bytes. `owners` says whether the file's user and its group
    /// are the real ones of the process.
    #[must_use]
    pub fn of(mode: u32, [same_user, same_group]: [bool; 2], head: &[u8]) -> Option<Self> {
        // Linux ignores the bits of a script.
        if head.starts_with(b"#!") {
            return None;
        }
        if (mode & 0o4000 != 0 && !same_user) || (mode & 0o2010 == 0o2010 && !same_group) {
            return Some(Self::SetId);
        }
        let native = [2, if cfg!(target_endian = "big") { 2 } else { 1 }];
        if head.strip_prefix(b"\x7fELF")?.get(..2)? != native {
            return Some(Self::Foreign);
        }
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

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}
