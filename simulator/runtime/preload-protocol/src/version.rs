//! Lets the preload library and the simulator refuse each other if their protocols differ.
//!
//! Each side states its version by a *stamp*. The simulator writes its stamp at the start of the
//! file of [reports](crate::reports::REPORTS), which every cluster has, and the library checks that
//! stamp when it is loaded. Each request of the library begins with the library's stamp, which the
//! simulator checks.

use core::fmt;

pub type Stamp = [u8; 8];

/// This release's stamp, whose digits are the version of the protocol.
pub const STAMP: Stamp = *b"v000004\n";

/// The versions of a preload library and a cluster that cannot work together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mismatch {
    library: u32,
    cluster: u32,
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { library, cluster } = self;
        write!(
            f,
            "libquorate_preload.so has version {library} of its protocol, and the cluster has \
             version {cluster}; take the library in LD_PRELOAD and the command quorate from one \
             release"
        )
    }
}

impl core::error::Error for Mismatch {}

/// Compares the stamps with which the data of a library and of a cluster begin. Data without a
/// stamp has version 1.
pub fn compare(library: &[u8], cluster: &[u8]) -> Result<(), Mismatch> {
    let version = |data: &[u8]| {
        let digits = data.get(..STAMP.len() - 1)?.strip_prefix(b"v")?;
        core::str::from_utf8(digits).ok()?.parse().ok()
    };
    let [library, cluster] = [library, cluster].map(|data| version(data).unwrap_or(1));
    if library != cluster {
        return Err(Mismatch { library, cluster });
    }
    Ok(())
}
