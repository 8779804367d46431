//! Checks the settings for encryption, and the cluster's key.

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::Keys;
use crate::machine::{KeyFileError, Machine};
use super::{Totem, rejection};

impl Totem {
    /// Whether messages are encrypted, and whether they are authenticated.
    pub(crate) fn crypto(keys: &Keys) -> (bool, bool) {
        let default = keys.text("totem.secauth").as_deref() == Some("on");
        let is_on = |key| keys.text(key).map_or(default, |value| value != "none");
        (is_on("totem.crypto_cipher"), is_on("totem.crypto_hash"))
    }

    pub(super) fn check_crypto(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match Self::crypto(keys) {
            (true, false) => Err(rejection(
                Problem::CipherWithoutHash,
                "totem.crypto_cipher",
                [],
            )),
            _ => Ok(()),
        }
    }

    pub(super) fn check_key(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        if Self::crypto(keys) == (false, false) {
            return Ok(());
        }
        let file = keys.text("totem.keyfile");
        if let (None, Some(key)) = (&file, keys.get("totem.key")) {
            // With its NUL.
            let length = key.encode().1.len();
            return match length {
                0..128 => Err(rejection(Problem::KeyShort, "totem.key", [&(length - 1)])),
                _ => Ok(()),
            };
        }
        let Err((name, error)) = machine.check_key(file.as_deref()) else {
            return Ok(());
        };
        let key = match file {
            Some(_) => "totem.keyfile",
            None if keys.get("totem.secauth").is_some() => "totem.secauth",
            None => "totem.crypto_hash",
        };
        Err(match error {
            KeyFileError::Missing(reason) => {
                rejection(Problem::KeyFileMissing, key, [&name, &reason])
            }
            KeyFileError::Unreadable(reason) => {
                rejection(Problem::KeyFileUnreadable, key, [&name, &reason])
            }
            KeyFileError::Short(bytes) => {
                rejection(Problem::KeyFileShort, key, [&name, &(bytes * 8)])
            }
        })
    }

    pub(super) fn check_crypto_and_key(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        self.check_crypto(keys, machine)?;
        self.check_key(keys, machine)
    }
}
