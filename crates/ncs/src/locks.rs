//! The lock table: the holder of each key and its waiters in order.

use std::collections::{BTreeMap, VecDeque};

use crate::types::{Key, MAX_LOCK_REQUESTS, Owner};
use crate::wire::{Reader, Wire, WireError};

/// A request in a key's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct LockRequest {
    pub(crate) owner: Owner,
    /// The number that the calling process gave to the request.
    pub(crate) request: u64,
}

/// The result of a request for a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockResult {
    Granted,
    Queued,
    /// Another request holds the key.
    Held(Owner),
    /// This handle holds the key or waits for it.
    Duplicate,
    Full,
}

/// A queue for each held key. No queue is empty, and the first request of a queue holds the key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct LockTable {
    queues: BTreeMap<Key, VecDeque<LockRequest>>,
    requests: usize,
}

impl LockTable {
    pub(crate) fn lock(&mut self, key: Key, request: LockRequest) -> LockResult {
        if self.has_request(&key, request.owner) {
            return LockResult::Duplicate;
        }
        if self.push(key, request) {
            if self.holder(&key) == Some(request.owner) {
                LockResult::Granted
            } else {
                LockResult::Queued
            }
        } else {
            LockResult::Full
        }
    }

    pub(crate) fn try_lock(&mut self, key: Key, request: LockRequest) -> LockResult {
        if let Some(holder) = self.holder(&key) {
            return LockResult::Held(holder);
        }
        if self.push(key, request) {
            LockResult::Granted
        } else {
            LockResult::Full
        }
    }

    /// Releases a key. Returns `None` if `owner` does not hold the key, and otherwise `Some` with
    /// the next holder, if any.
    pub(crate) fn unlock(&mut self, key: &Key, owner: Owner) -> Option<Option<LockRequest>> {
        let holder = *self.queues.get(key)?.front()?;
        (holder.owner == owner).then(|| self.withdraw(key, holder))
    }

    /// Removes one request, whether it holds the key or waits. Returns the waiter that becomes the
    /// holder as a result.
    pub(crate) fn withdraw(&mut self, key: &Key, request: LockRequest) -> Option<LockRequest> {
        let queue = self.queues.get_mut(key)?;
        let at = queue.iter().position(|other| *other == request)?;
        queue.remove(at);
        self.requests -= 1;
        let next = queue.front().copied();
        if next.is_none() {
            self.queues.remove(key);
        }
        next.filter(|_| at == 0)
    }

    /// Removes all requests of the owners for which `gone` is true. Returns the
    /// requests that have become holders, in the order of the keys.
    pub(crate) fn release(&mut self, gone: impl Fn(&Owner) -> bool) -> Vec<LockRequest> {
        let mut granted = Vec::new();
        let mut left = 0;
        self.queues.retain(|_, queue| {
            let holder = queue.front().copied();
            queue.retain(|request| !gone(&request.owner));
            left += queue.len();
            if queue.front() != holder.as_ref() {
                granted.extend(queue.front());
            }
            !queue.is_empty()
        });
        self.requests = left;
        granted
    }

    pub(crate) fn holder(&self, key: &Key) -> Option<Owner> {
        self.queues.get(key)?.front().map(|request| request.owner)
    }

    pub(crate) fn has_request(&self, key: &Key, owner: Owner) -> bool {
        let mut queue = self.queues.get(key).into_iter().flatten();
        queue.any(|request| request.owner == owner)
    }

    /// Counts the keys whose holder satisfies `is_counted`.
    pub(crate) fn count_held(&self, is_counted: impl Fn(&Owner) -> bool) -> u32 {
        let holders = self.queues.values().filter_map(VecDeque::front);
        holders
            .map(|holder| u32::from(is_counted(&holder.owner)))
            .sum()
    }

    pub(crate) fn queues(&self) -> impl ExactSizeIterator<Item = (&Key, &VecDeque<LockRequest>)> {
        self.queues.iter()
    }

    /// Appends a request to the key's queue. Returns false if the table is full.
    pub(crate) fn push(&mut self, key: Key, request: LockRequest) -> bool {
        let room = self.requests < MAX_LOCK_REQUESTS;
        if room {
            self.queues.entry(key).or_default().push_back(request);
            self.requests += 1;
        }
        room
    }
}

impl Wire for LockTable {
    fn write(&self, out: &mut Vec<u8>) {
        self.queues.write(out);
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let queues: Vec<(Key, Vec<LockRequest>)> = from.get()?;
        let mut table = Self::default();
        for (key, queue) in queues {
            for request in queue {
                if !table.push(key, request) {
                    return Err(WireError::Invalid);
                }
            }
        }
        Ok(table)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Address;

    fn key(name: &str) -> Key {
        Key::new(name.as_bytes()).unwrap()
    }

    fn request(node: u32, handle: u32) -> LockRequest {
        let owner = Owner {
            process: Address { node, pid: 1 },
            handle,
        };
        LockRequest {
            owner,
            request: u64::from(node * 100 + handle),
        }
    }

    #[test]
    fn waiters_are_served_in_order() {
        let mut table = LockTable::default();
        let (a, b, c) = (request(1, 1), request(2, 1), request(3, 1));
        assert_eq!(table.lock(key("k"), a), LockResult::Granted);
        assert_eq!(table.lock(key("k"), c), LockResult::Queued);
        assert_eq!(table.lock(key("k"), b), LockResult::Queued);
        assert_eq!(
            table.unlock(&key("k"), b.owner),
            None,
            "a waiter holds nothing"
        );
        assert_eq!(table.unlock(&key("k"), a.owner), Some(Some(c)));
        assert_eq!(table.unlock(&key("k"), c.owner), Some(Some(b)));
        assert_eq!(table.unlock(&key("k"), b.owner), Some(None));
        assert_eq!(table.unlock(&key("k"), b.owner), None);
        assert_eq!(table, LockTable::default());
    }

    #[test]
    fn second_request_of_a_handle_is_refused() {
        let mut table = LockTable::default();
        let (a, b) = (request(1, 1), request(1, 2));
        assert_eq!(table.try_lock(key("k"), a), LockResult::Granted);
        assert_eq!(table.lock(key("k"), a), LockResult::Duplicate);
        assert_eq!(table.try_lock(key("k"), a), LockResult::Held(a.owner));
        assert_eq!(table.lock(key("k"), b), LockResult::Queued);
        assert_eq!(table.lock(key("k"), b), LockResult::Duplicate);
        assert_eq!(table.try_lock(key("k"), b), LockResult::Held(a.owner));
    }

    #[test]
    fn lock_of_failed_node_passes_to_next_live_waiter() {
        let mut table = LockTable::default();
        let (a, b, c) = (request(1, 1), request(1, 2), request(2, 1));
        for request in [a, b, c] {
            table.lock(key("k"), request);
            table.lock(key(&format!("own{}", request.request)), request);
        }
        let granted = table.release(|owner| owner.process.node == 1);
        assert_eq!(granted, [c]);
        assert_eq!(table.holder(&key("k")), Some(c.owner));
        assert_eq!(table.queues().len(), 2);
        assert_eq!(table.requests, 2);
    }

    #[test]
    fn removed_waiter_changes_no_holder() {
        let mut table = LockTable::default();
        let (a, b) = (request(1, 1), request(2, 1));
        table.lock(key("k"), a);
        table.lock(key("k"), b);
        assert_eq!(table.release(|owner| *owner == b.owner), []);
        assert_eq!(table.unlock(&key("k"), a.owner), Some(None));
    }

    #[test]
    fn withdrawn_request_is_removed() {
        let mut table = LockTable::default();
        let (a, b, c) = (request(1, 1), request(2, 1), request(3, 1));
        for request in [a, b, c] {
            table.lock(key("k"), request);
        }
        let later = LockRequest { request: 7, ..a };
        assert_eq!(table.withdraw(&key("k"), later), None);
        assert_eq!(table.withdraw(&key("other"), a), None);
        assert_eq!(table.holder(&key("k")), Some(a.owner));
        assert_eq!(table.withdraw(&key("k"), b), None, "a waiter holds nothing");
        assert_eq!(table.withdraw(&key("k"), a), Some(c));
        assert_eq!(table.withdraw(&key("k"), c), None);
        assert_eq!(table, LockTable::default());
    }

    #[test]
    fn full_table_refuses_requests() {
        let mut table = LockTable::default();
        for n in 0..MAX_LOCK_REQUESTS {
            let key = Key::new(&n.to_le_bytes()).unwrap();
            assert_eq!(table.try_lock(key, request(1, 1)), LockResult::Granted);
        }
        assert_eq!(table.lock(key("k"), request(1, 1)), LockResult::Full);
        assert_eq!(table.try_lock(key("k"), request(1, 1)), LockResult::Full);
        table.unlock(
            &Key::new(&0_usize.to_le_bytes()).unwrap(),
            request(1, 1).owner,
        );
        assert_eq!(table.lock(key("k"), request(1, 1)), LockResult::Granted);
    }
}
