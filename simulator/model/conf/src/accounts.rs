//! Looks up the users and groups that the section `uidgid` names, in `/etc/passwd` and
//! `/etc/group`.

/// Returns the id of a user, who is given by number or by a name in `/etc/passwd`.
pub(super) fn user(name: &str) -> Option<u32> {
    account_id("/etc/passwd", name)
}

/// Returns the id of a group, which is given by number or by a name in `/etc/group`.
pub(super) fn group(name: &str) -> Option<u32> {
    account_id("/etc/group", name)
}

fn account_id(file: &str, name: &str) -> Option<u32> {
    if let Ok(number) = name.parse() {
        return Some(number);
    }
    let bytes = std::fs::read(file).ok()?;
    find_account(&String::from_utf8_lossy(&bytes), name)
}

/// Finds an account's id in the text of `/etc/passwd` or `/etc/group`. In both files, the name is
/// the first field and the id is the third.
fn find_account(table: &str, name: &str) -> Option<u32> {
    table.lines().find_map(|line| {
        let mut fields = line.split(':');
        // The name has been consumed, so `nth(1)` is the third field of `name:x:1000:…`.
        (fields.next()? == name)
            .then(|| fields.nth(1))?
            .and_then(|number| number.parse().ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn account_id_accepts_names_and_numbers() {
        let table = "root:x:0:0:root:/root:/bin/bash\nhacluster:x:113:\n";
        assert_eq!(find_account(table, "hacluster"), Some(113));
        assert_eq!(find_account(table, "x"), None);
        assert_eq!(account_id("/etc/passwd", "root"), Some(0));
        assert_eq!(account_id("/nowhere", "17"), Some(17));
        assert_eq!(account_id("/nowhere", "root"), None);
    }
}
