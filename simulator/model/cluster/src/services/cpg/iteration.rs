//! Implements `cpg_iteration_*`, by which a client lists groups and their members. Each iterator
//! works on a snapshot that is taken when the iterator is created.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::cpg::iter_kind;

use super::service::{GroupMember, GroupName};

/// The most iterators that one connection may have open.
pub(crate) const ITERATORS_MAX: usize = 16;

/// One result of an iteration: a group's name, and the node id and process id of a member. Both ids
/// are 0 if the iteration lists only the names of groups.
pub(super) type IterationEntry = (GroupName, u32, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct Iterators {
    /// Each iterator's snapshot and the position of its next entry, by the iterator's handle.
    by_handle: BTreeMap<u64, (Arc<[IterationEntry]>, usize)>,
    last_handle: u64,
}

impl Iterators {
    /// Opens an iterator over a snapshot of `members`, and returns its handle. `kind` selects the
    /// groups' names, the members of `group`, or all members. Returns `None` if the connection has
    /// too many iterators.
    pub(super) fn open(&mut self, members: &[GroupMember], kind: u32, group: &[u8]) -> Option<u64> {
        if self.by_handle.len() >= ITERATORS_MAX {
            return None;
        }
        self.last_handle += 1;
        let entries = entries(members, kind, group).into();
        self.by_handle.insert(self.last_handle, (entries, 0));
        Some(self.last_handle)
    }

    /// Returns an iterator's next entry, or `None` at the end, after which the iterator starts
    /// again. Fails if the handle is unknown.
    pub(super) fn next(&mut self, handle: u64) -> Result<Option<IterationEntry>, ()> {
        let (entries, next) = self.by_handle.get_mut(&handle).ok_or(())?;
        let entry = entries.get(*next).cloned();
        *next = entry.as_ref().map_or(0, |_| *next + 1);
        Ok(entry)
    }

    /// Closes an iterator. Returns false if the handle is unknown.
    pub(super) fn remove(&mut self, handle: u64) -> bool {
        self.by_handle.remove(&handle).is_some()
    }
}

/// Returns the groups and members that `cpg_iteration_next` will list, in corosync's order. `kind`
/// selects the names of all groups, the members of `group`, or all members.
///
/// The groups come in descending order of their lowest member. Within a group the lowest member
/// comes first, and then the other members in descending order.
fn entries(processes: &[GroupMember], kind: u32, group: &[u8]) -> Vec<IterationEntry> {
    let mut groups: Vec<Vec<IterationEntry>> = Vec::new();
    for process in processes {
        if kind == iter_kind::ONE_GROUP && *process.group != *group {
            continue;
        }
        let known = groups.iter_mut().find(|list| list[0].0 == process.group);
        let name = GroupName::clone(&process.group);
        match known {
            Some(_) if kind == iter_kind::NAMES => {}
            Some(list) => list.insert(1, (name, process.node, process.pid)),
            None if kind == iter_kind::NAMES => groups.push(vec![(name, 0, 0)]),
            None => groups.push(vec![(name, process.node, process.pid)]),
        }
    }
    groups.into_iter().rev().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(node: u32, group: &str) -> GroupMember {
        GroupMember {
            node,
            pid: 100 + node,
            group: group.as_bytes().into(),
        }
    }

    fn all(iterators: &mut Iterators, handle: u64) -> String {
        let mut text = String::new();
        while let Ok(Some((group, node, pid))) = iterators.next(handle) {
            text += &format!("{}/{node}/{pid} ", String::from_utf8_lossy(&group));
        }
        text
    }

    #[test]
    fn iteration_order_matches_corosync() {
        let processes = [
            process(1, "a"),
            process(2, "a"),
            process(2, "b"),
            process(3, "a"),
        ];
        let mut iterators = Iterators::default();
        let mut listed = |kind, group: &[u8]| {
            let handle = iterators.open(&processes, kind, group).unwrap();
            let text = all(&mut iterators, handle);
            // The iterator starts again after the end.
            assert_eq!(all(&mut iterators, handle), text);
            assert!(iterators.remove(handle) && !iterators.remove(handle));
            assert_eq!(iterators.next(handle), Err(()));
            text
        };
        assert_eq!(listed(iter_kind::NAMES, b""), "b/0/0 a/0/0 ");
        assert_eq!(
            listed(iter_kind::ALL, b""),
            "b/2/102 a/1/101 a/3/103 a/2/102 "
        );
        assert_eq!(listed(iter_kind::ONE_GROUP, b"b"), "b/2/102 ");
        assert_eq!(listed(iter_kind::ONE_GROUP, b"c"), "");
    }

    #[test]
    fn iterators_of_a_connection_are_limited() {
        let mut iterators = Iterators::default();
        for _ in 0..ITERATORS_MAX {
            assert!(iterators.open(&[], iter_kind::ALL, b"").is_some());
        }
        assert_eq!(iterators.open(&[], iter_kind::ALL, b""), None);
        assert!(iterators.remove(1));
        assert!(iterators.open(&[], iter_kind::ALL, b"").is_some());
    }
}
