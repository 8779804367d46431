//! Decides which users may connect to a node, by corosync's rules.

use quorate_conf::Value;
use quorate_ipc::Credentials;

use crate::services::cmap::map::Map;

/// Checks whether a client may connect, by its real user and group ids, and returns `EACCES` if
/// not.
///
/// A node admits root (as user or group), the users and groups that the keys `uidgid.*` in its cmap
/// name, and `owner`, the user who runs the simulation.
pub(crate) fn check_access(map: &Map, credentials: &Credentials, owner: u32) -> Result<(), i32> {
    let Credentials { uid, gid, .. } = *credentials;
    let allowed = Value::U8(1);
    let is_named = || {
        let keys = [
            ("uid", uid),
            ("config.uid", uid),
            ("gid", gid),
            ("config.gid", gid),
        ];
        keys.iter()
            .any(|(key, id)| map.get(format!("uidgid.{key}.{id}").as_bytes()) == Some(&allowed))
    };
    if uid == 0 || gid == 0 || uid == owner || is_named() {
        Ok(())
    } else {
        Err(libc::EACCES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(keys: &[(&str, Value)], uid: u32, gid: u32) -> Result<(), i32> {
        let map = Map::of(keys);
        check_access(&map, &Credentials { pid: 1, uid, gid }, 1000)
    }

    #[test]
    fn access_root_and_owner_are_admitted() {
        assert_eq!(verdict(&[], 0, 65534), Ok(()));
        assert_eq!(verdict(&[], 65534, 0), Ok(()));
        assert_eq!(verdict(&[], 1000, 1000), Ok(()));
        assert_eq!(verdict(&[], 65534, 65534), Err(libc::EACCES));
    }

    #[test]
    fn access_uidgid_keys_admit_user_and_group() {
        for key in [
            "uidgid.uid.7",
            "uidgid.config.uid.7",
            "uidgid.gid.8",
            "uidgid.config.gid.8",
        ] {
            assert_eq!(verdict(&[(key, Value::U8(1))], 7, 8), Ok(()), "{key}");
            assert_eq!(
                verdict(&[(key, Value::U8(1))], 8, 7),
                Err(libc::EACCES),
                "{key}"
            );
            assert_eq!(
                verdict(&[(key, Value::U8(0))], 7, 8),
                Err(libc::EACCES),
                "{key}"
            );
            // A value of another type counts as absent.
            assert_eq!(
                verdict(&[(key, Value::U32(1))], 7, 8),
                Err(libc::EACCES),
                "{key}"
            );
        }
    }
}
