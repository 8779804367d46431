//! Temporary directories, removed even after a killed test process.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};

const PREFIX: &str = "qrt-";
const SHM: &str = "/dev/shm";

/// A temporary directory, removed when dropped.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
}

impl Scratch {
    /// Creates a directory for a cluster or test. The first call in a process also removes directories of
    /// killed test processes.
    ///
    /// # Panics
    ///
    /// If it can't be created.
    #[must_use]
    pub fn new(purpose: &str) -> Self {
        Self::below(&std::env::temp_dir(), purpose)
    }

    /// Creates a directory like [`Self::new`], where libqb keeps the files of connections.
    #[must_use]
    pub fn in_shm(purpose: &str) -> Self {
        Self::below(Path::new(SHM), purpose)
    }

    fn below(parent: &Path, purpose: &str) -> Self {
        static SWEEP: Once = Once::new();
        static COUNTER: AtomicU32 = AtomicU32::new(0);
        SWEEP.call_once(sweep);
        let number = COUNTER.fetch_add(1, Ordering::Relaxed);
        let name = format!("{PREFIX}{}-{number}-{purpose}", std::process::id());
        let path = parent.join(name);
        fs::create_dir(&path).unwrap_or_else(|why| panic!("{}: {why}", path.display()));
        Self { path }
    }

    /// Its path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl AsRef<Path> for Scratch {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if std::env::var_os("QUORATE_KEEP").is_none() {
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

/// Removes the directories of test processes that no longer exist.
pub fn sweep() {
    for path in leftovers() {
        let _ = fs::remove_dir_all(path);
    }
}

/// The directories of test processes that no longer exist.
fn leftovers() -> Vec<PathBuf> {
    [std::env::temp_dir(), SHM.into()]
        .into_iter()
        .filter_map(|parent| fs::read_dir(parent).ok())
        .flatten()
        .filter_map(|entry| {
            let entry = entry.ok()?;
            let name = entry.file_name().into_string().ok()?;
            let pid: u32 = name.strip_prefix(PREFIX)?.split('-').next()?.parse().ok()?;
            (!Path::new(&format!("/proc/{pid}")).exists()).then(|| entry.path())
        })
        .collect()
}
