//! What the command and the preload library agree on about programs.

/// The file name of the library. The directory of a served cluster has a link of this name to it.
pub const LIBRARY: &str = "libquorate_preload.so";

/// The end of a path under which the library only redirects connections, and leaves the program in real time. Unlike a
/// variable, this ends when `LD_PRELOAD` is set anew.
pub const ONLY_CONNECTING: &str = "/./libquorate_preload.so";

/// The file in the cluster's directory to which the library appends the programs that it cannot be loaded into: the
/// byte of an [`Obstacle`], the path, and a NUL.
pub const NOT_PRELOADED: &str = "not-preloaded";

/// The `SOCK_SEQPACKET` socket in the cluster's directory that connects a confined program to an abstract socket of
/// another one. A request is the abstract name, with the program's socket as `SCM_RIGHTS`; the reply is an errno.
pub const CONNECTOR: &str = "connector";

/// The variable with a file to which the library appends a line for each report of a sanitizer.
pub const SANITIZER_LOG: &core::ffi::CStr = c"QUORATE_SANITIZER_LOG";

/// The names of corosync's sockets.
pub const SERVICES: [&str; 5] = ["cmap", "cfg", "cpg", "quorum", "votequorum"];

/// The directories of these sockets if libqb is configured to have them in the file system.
pub const SOCKET_DIRECTORIES: [&str; 3] = ["/var/run/", "/run/", "/tmp/"];

/// Why the dynamic linker does not load the library into a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Obstacle {
    /// The program has no dynamic linker.
    Static = b's',
    /// It changes the user or the group.
    SetId = b'u',
    /// It is for another CPU.
    Foreign = b'f',
}

/// Bytes of a program that contain its program headers.
pub const HEAD_LEN: usize = 1024;

impl Obstacle {
    /// The reverse of `as u8`.
    #[must_use]
    pub fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Static, Self::SetId, Self::Foreign];
        all.into_iter().find(|obstacle| *obstacle as u8 == byte)
    }

    /// The obstacle of a file with this mode and these first bytes. `owners` says whether the file's user and its group
    /// are the real ones of the process.
    #[must_use]
    pub fn of(mode: u32, owners: [bool; 2], head: &[u8]) -> Option<Self> {
        // Linux ignores the bits of a script.
        if head.starts_with(b"#!") {
            return None;
        }
        if (mode & 0o4000 != 0 && !owners[0]) || (mode & 0o2010 == 0o2010 && !owners[1]) {
            return Some(Self::SetId);
        }
        let native = [2, if cfg!(target_endian = "big") { 2 } else { 1 }];
        if head.strip_prefix(b"\x7fELF")?.get(..2)? != native {
            return Some(Self::Foreign);
        }
        const INTERPRETER: u32 = 3;
        let first = usize::try_from(u64::from_ne_bytes(field(head, 32)?)).ok()?;
        let [len, count] = [field(head, 54)?, field(head, 56)?].map(u16::from_ne_bytes);
        for index in 0..usize::from(count) {
            let kind = field(head, first.checked_add(index * usize::from(len))?)?;
            if u32::from_ne_bytes(kind) == INTERPRETER {
                return None;
            }
        }
        Some(Self::Static)
    }
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}
