//! Selects the client library of a program and verifies which one it has loaded.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use crate::source_root;

/// Soname of libvotequorum.
pub const SONAME: &str = "libvotequorum.so.8";

/// Sonames of corosync's client libraries that exist in both implementations.
const SONAMES: [&str; 5] = [
    SONAME,
    "libquorum.so.5",
    "libcmap.so.4",
    "libcfg.so.7",
    "libcpg.so.4",
];

/// The compared implementations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// The C library from the distribution's packages, or below `QUORATE_COROSYNC`.
    Original,
    /// Ours, from `build/lib` or where `QUORATE_LIB_DIR` says.
    Ours,
}

/// How a program loads a library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    /// By `LD_LIBRARY_PATH`.
    Path,
    /// By `LD_PRELOAD`.
    Preload,
}

/// Installation prefix of a corosync used instead of the distribution's.
pub(crate) fn other_corosync() -> Option<PathBuf> {
    env::var_os("QUORATE_COROSYNC").map(PathBuf::from)
}

impl Library {
    /// Both, the original first.
    pub const BOTH: [Self; 2] = [Self::Original, Self::Ours];

    /// The directory that holds the library. Ours is built first, if its sources have changed.
    ///
    /// # Errors
    ///
    /// What is missing.
    pub fn find(self) -> Result<PathBuf, String> {
        let directory = match self {
            Self::Original if other_corosync().is_some() => {
                other_corosync().unwrap_or_default().join("lib")
            }
            Self::Original => {
                let lib = Path::new("/usr/lib");
                let multiarch = format!("{}-linux-gnu", env::consts::ARCH);
                [
                    lib.join(multiarch),
                    PathBuf::from("/usr/lib64"),
                    lib.to_path_buf(),
                ]
                .into_iter()
                .find(|directory| directory.join(SONAME).exists())
                .ok_or_else(|| format!("the original {SONAME} is not installed"))?
            }
            Self::Ours => {
                crate::compile::update("dropin");
                env::var_os("QUORATE_LIB_DIR")
                    .map_or_else(|| source_root().join("build/lib"), PathBuf::from)
            }
        };
        let file = directory.join(SONAME);
        if file.exists() {
            Ok(directory)
        } else {
            Err(format!("{} is not built", file.display()))
        }
    }

    /// The file of libvotequorum, with symbolic links resolved.
    ///
    /// # Panics
    ///
    /// If it does not exist.
    #[must_use]
    pub fn file(self) -> PathBuf {
        self.file_of(SONAME)
    }

    fn file_of(self, soname: &str) -> PathBuf {
        let directory = self.find().unwrap_or_else(|why| panic!("{why}"));
        let file = directory.join(soname);
        file.canonicalize()
            .unwrap_or_else(|why| panic!("{}: {why}", file.display()))
    }

    /// The files of all client libraries.
    fn files(self) -> [PathBuf; SONAMES.len()] {
        SONAMES.map(|soname| self.file_of(soname))
    }

    /// Makes a program load these client libraries.
    ///
    /// # Panics
    ///
    /// If it does not exist.
    pub fn apply(self, command: &mut Command, load: Load) {
        let directory = self.find().unwrap_or_else(|why| panic!("{why}"));
        command
            .env_remove("LD_LIBRARY_PATH")
            .env_remove("LD_PRELOAD");
        match load {
            Load::Path => command.env("LD_LIBRARY_PATH", directory),
            Load::Preload => {
                let files = env::join_paths(self.files()).expect("no path has a colon");
                command.env("LD_PRELOAD", files)
            }
        };
    }

    /// Checks the first line of a test program's standard error, which names the library that the program uses
    /// (`tests/support/include/library.h`). Returns the other lines.
    ///
    /// # Panics
    ///
    /// If it is another library.
    #[must_use]
    pub fn check_first_line(self, stderr: &str) -> String {
        let (first, rest) = stderr.split_once('\n').unwrap_or((stderr, ""));
        let path = first.strip_prefix("library: ").unwrap_or_else(|| {
            panic!("the program did not say which library it uses; it wrote: {stderr}")
        });
        let loaded = Path::new(path)
            .canonicalize()
            .unwrap_or_else(|why| panic!("{path}: {why}"));
        assert!(
            self.files().contains(&loaded)
                || (self == Self::Ours && loaded == self.file_of("libncssdk.so.1")),
            "the program was to run with {self:?}, not {path}"
        );
        rest.into()
    }
}

/// Verifies which library a program has loaded, by the dynamic loader's debug output (`LD_DEBUG`).
#[derive(Debug)]
pub struct LoaderTrace {
    prefix: PathBuf,
}

impl LoaderTrace {
    /// The loader writes to files in `directory`, which must not exist.
    ///
    /// # Panics
    ///
    /// If the directory can't be created.
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        fs::create_dir(directory).unwrap_or_else(|why| panic!("{}: {why}", directory.display()));
        Self {
            prefix: directory.join("loader"),
        }
    }

    /// Enables the debug output for a command.
    pub fn apply(&self, command: &mut Command) {
        command
            .env("LD_DEBUG", "libs")
            .env("LD_DEBUG_OUTPUT", &self.prefix);
    }

    /// The variables that [`Self::apply`] sets.
    #[must_use]
    pub fn environment(&self) -> [(&'static str, OsString); 2] {
        [
            ("LD_DEBUG", "libs".into()),
            ("LD_DEBUG_OUTPUT", self.prefix.clone().into()),
        ]
    }

    /// The files with this soname that any process has loaded.
    ///
    /// # Panics
    ///
    /// If the loader's output can't be read.
    #[must_use]
    pub fn loaded(&self, soname: &str) -> Vec<PathBuf> {
        let directory = self.prefix.parent().expect("a file in a directory");
        let mut files = Vec::new();
        for entry in fs::read_dir(directory).expect("the loader's directory can be read") {
            let path = entry.expect("the loader's directory can be read").path();
            let text = fs::read(&path).expect("what the loader wrote can be read");
            for line in String::from_utf8_lossy(&text).lines() {
                let Some((_, file)) = line.split_once("calling init: ") else {
                    continue;
                };
                let file = Path::new(file);
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                if name.starts_with(soname) {
                    files.push(file.canonicalize().unwrap_or_else(|_| file.into()));
                }
            }
        }
        files.sort();
        files.dedup();
        files
    }

    /// Checks that the processes have loaded this library only.
    ///
    /// # Panics
    ///
    /// If they have loaded another one.
    pub fn check(&self, library: Library) {
        let loaded: Vec<_> = SONAMES.iter().flat_map(|name| self.loaded(name)).collect();
        let expected = library.files();
        assert!(
            !loaded.is_empty() && loaded.iter().all(|file| expected.contains(file)),
            "was to run with {library:?}, not {loaded:?}"
        );
    }
}
