//! Checks the settings for encryption, and the secret key that the nodes of a cluster share.

use std::io::ErrorKind;

use super::{Totem, rejection};
use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::Keys;
use crate::machine::{Machine, strerror};

/// The file from which corosync reads the secret key if the configuration names no other file.
pub(crate) const DEFAULT_KEY_FILE: &str = "/etc/corosync/authkey";
const MIN_KEY_BYTES: u64 = 128;

const CIPHER: &str = "totem.crypto_cipher";
const HASH: &str = "totem.crypto_hash";

/// Returns whether `option`, which is [`CIPHER`] or [`HASH`], selects an algorithm. If the option
/// is not set, `totem.secauth: on` selects the default algorithm.
fn is_enabled(keys: &Keys, option: &str) -> bool {
    let default = keys.text("totem.secauth").as_deref() == Some("on");
    keys.text(option).map_or(default, |value| value != "none")
}

/// Returns whether corosync needs a secret key, because it encrypts or authenticates messages.
pub(crate) fn needs_key(keys: &Keys) -> bool {
    is_enabled(keys, CIPHER) || is_enabled(keys, HASH)
}

pub(crate) fn is_encrypted(keys: &Keys) -> bool {
    is_enabled(keys, CIPHER) && is_enabled(keys, HASH)
}

impl Totem {
    pub(super) fn check_crypto(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        if is_enabled(keys, CIPHER) && !is_enabled(keys, HASH) {
            return Err(rejection(Problem::CipherWithoutHash, CIPHER, []));
        }
        Ok(())
    }

    /// Checks that the secret key exists and is long enough, if corosync needs a key. corosync
    /// takes the key from `totem.keyfile`, else from `totem.key`, else from the default file.
    pub(super) fn check_key(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        if !needs_key(keys) {
            return Ok(());
        }
        let file = keys.text("totem.keyfile");
        let inline_key = keys.get("totem.key").filter(|_| file.is_none());
        if let Some(key) = inline_key {
            // corosync counts the string's NUL as a byte of the key.
            let (_, bytes) = key.encode();
            if bytes.len() as u64 >= MIN_KEY_BYTES {
                return Ok(());
            }
            let length = bytes.len() - 1;
            return Err(rejection(Problem::KeyShort, "totem.key", [&length]));
        }
        // A key file on another machine can't be checked here.
        if machine.is_other() {
            return Ok(());
        }
        let setting = match file {
            Some(_) => "totem.keyfile",
            None if keys.get("totem.secauth").is_some() => "totem.secauth",
            None => HASH,
        };
        check_key_file(file.as_deref().unwrap_or(DEFAULT_KEY_FILE), setting)
    }
}

/// Checks that the file with the secret key exists on this machine and is long enough. An error
/// points at `setting`, the cmap key because of which corosync reads the file.
fn check_key_file(file: &str, setting: &str) -> Result<(), Rejection> {
    let (problem, detail) = match std::fs::metadata(file) {
        Ok(metadata) if metadata.is_dir() => (Problem::KeyFileUnreadable, strerror(libc::EISDIR)),
        Ok(metadata) if metadata.len() < MIN_KEY_BYTES => {
            let bits = metadata.len() * 8;
            (Problem::KeyFileShort, bits.to_string())
        }
        Ok(_) => return Ok(()),
        // corosync runs as root, and can read a file that this process can't.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Ok(()),
        Err(error) => {
            let errno = error.raw_os_error().unwrap_or(0);
            (Problem::KeyFileMissing, strerror(errno))
        }
    };
    Err(rejection(problem, setting, [&file, &detail]))
}
