//! Generates `/etc/passwd` and `/etc/group` for a node.
//!
//! Daemons often switch to an account of their own, such as `hacluster`. But the user namespace of
//! an ordinary user has only one user id and one group id, so such a switch would fail. The node's
//! files therefore make these accounts aliases of root, with the id 0.

// The positions of the fields in a line of passwd(5) or group(5). Both begin with the name.
const NAME: usize = 0;
const PASSWD_GROUP_ID: usize = 3;
const PASSWD_HOME: usize = 5;
const PASSWD_SHELL: usize = 6;
const GROUP_ID: usize = 2;

/// Returns the texts of a node's `/etc/passwd` and `/etc/group`: the host's texts, with each of the
/// `accounts` as an alias of root.
///
/// An account is `USER` or `USER:GROUP`. The default group is the user's group on the host, or else
/// a group with the user's name.
pub(crate) fn as_root(passwd: &str, group: &str, accounts: &[String]) -> [String; 2] {
    let (mut users, mut groups) = (Vec::new(), Vec::new());
    for account in accounts {
        let (user, given_group) = account.split_once(':').unwrap_or((account, ""));
        // The entry has no fields if the host does not know the user.
        let host_entry = find_entry(passwd, NAME, user).unwrap_or_default();
        let primary_id = host_entry.get(PASSWD_GROUP_ID);
        let primary_group = primary_id.and_then(|id| find_entry(group, GROUP_ID, id));
        let name = match given_group {
            "" => primary_group.map_or(user, |fields| fields[NAME]),
            given => given,
        };
        let home = host_entry.get(PASSWD_HOME).unwrap_or(&"/");
        let shell = host_entry.get(PASSWD_SHELL).unwrap_or(&"/bin/sh");
        users.push((user, format!("{user}:x:0:0::{home}:{shell}")));
        groups.push((name, format!("{name}:x:0:")));
    }
    [replace_lines(passwd, &users), replace_lines(group, &groups)]
}

/// Returns the fields of the first line of a passwd or group file whose field number `field` is
/// `value`.
fn find_entry<'a>(file: &'a str, field: usize, value: &str) -> Option<Vec<&'a str>> {
    let mut entries = file.lines().map(|line| Vec::from_iter(line.split(':')));
    entries.find(|fields| fields.get(field) == Some(&value))
}

/// Returns a passwd or group file in which the `new` lines, each given with its name, replace the
/// lines of the same names. The line of root is never replaced, and the new lines come last, so
/// that a lookup of the id 0 still finds the name root.
fn replace_lines(file: &str, new: &[(&str, String)]) -> String {
    let aliases = Vec::from_iter(new.iter().filter(|(name, _)| *name != "root"));
    let is_kept = |line: &&str| {
        let name = line.split(':').next();
        aliases.iter().all(|(alias, _)| name != Some(*alias))
    };
    let kept = file.lines().filter(is_kept);
    let added = aliases.iter().map(|(_, line)| line.as_str());
    kept.chain(added).flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_root_replaces_known_accounts_and_adds_others() {
        let passwd =
            "root:x:0:0::/root:/bin/sh\nha:x:102:105::/var/lib/ha:/bin/false\nhb:x:9:9::/:\n";
        let group = "root:x:0:\nclient:x:105:\nother:x:9:\n";
        let accounts = ["ha", "new", "root:other"].map(String::from);
        let [passwd, group] = as_root(passwd, group, &accounts);
        let users = "ha:x:0:0::/var/lib/ha:/bin/false\nnew:x:0:0::/:/bin/sh\n";
        let kept = "root:x:0:0::/root:/bin/sh\nhb:x:9:9::/:\n";
        assert_eq!(passwd, format!("{kept}{users}"));
        assert_eq!(group, "root:x:0:\nclient:x:0:\nnew:x:0:\nother:x:0:\n");
    }
}
