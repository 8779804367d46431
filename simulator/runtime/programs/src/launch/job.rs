//! Encodes the further commands that a reusable launcher, `quorate launch --repeat`, receives
//! through its socket.

use std::ffi::{OsStr, OsString};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt as _;

/// A command for a launcher to run. Sending jobs to a running launcher saves starting a new one for
/// each check of a property.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Job {
    /// The additional environment variables, each as NAME=VALUE.
    pub(crate) variables: Vec<OsString>,
    pub(crate) words: Vec<OsString>,
}

impl Job {
    /// Sends the job to a launcher: its length in bytes, the variables, an empty string, and the
    /// command line. NULs separate the strings.
    pub(crate) fn write_to(&self, mut socket: impl Write) -> io::Result<()> {
        let strings = [&self.variables[..], &[OsString::new()], &self.words].concat();
        if strings.iter().any(|string| string.as_bytes().contains(&0)) {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        let joined = strings.join(OsStr::new("\0"));
        socket.write_all(&[&joined.len().to_ne_bytes(), joined.as_bytes()].concat())
    }

    pub(super) fn read_from(mut socket: impl Read) -> io::Result<Self> {
        let mut length = [0; size_of::<usize>()];
        socket.read_exact(&mut length)?;
        let mut joined = vec![0; usize::from_ne_bytes(length)];
        socket.read_exact(&mut joined)?;
        let mut strings = joined
            .split(|byte| *byte == 0)
            .map(|bytes| OsStr::from_bytes(bytes).to_owned());
        Ok(Self {
            variables: strings.by_ref().take_while(|it| !it.is_empty()).collect(),
            words: strings.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_with_empty_word_and_raw_bytes_arrives_unchanged() {
        let job = Job {
            variables: vec!["A=".into(), OsStr::from_bytes(b"B=\xff").into()],
            words: vec!["sh".into(), "-c".into(), "".into()],
        };
        let mut bytes = Vec::new();
        job.write_to(&mut bytes).unwrap();
        assert_eq!(Job::read_from(&bytes[..]).unwrap(), job);
        assert!(Job::read_from(&bytes[..bytes.len() - 1]).is_err());
    }
}
