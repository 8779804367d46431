//! Tells the lines of programs that may show a violation from routine ones.

use std::collections::BTreeMap;

/// Bounds the memory if lines have random words.
const MAX_KINDS: usize = 10_000;

/// A line is news if it is the first of its kind on its node, or the node's next one after another node has begun with
/// them, as with two leaders. Lines are of one kind if they have the same words, apart from those with digits.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// For each kind and node: how many nodes had printed it when this one last did.
    kinds: BTreeMap<String, BTreeMap<u32, usize>>,
}

impl News {
    /// Takes a line, and returns whether it is news.
    pub(crate) fn add(&mut self, node: u32, line: &str) -> bool {
        if self.kinds.len() == MAX_KINDS {
            self.kinds.clear();
        }
        let words = line.split(|letter: char| !letter.is_alphanumeric());
        let kind = words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
        let nodes = self.kinds.entry(kind.collect()).or_default();
        let count = nodes.len() + usize::from(!nodes.contains_key(&node));
        nodes.insert(node, count) != Some(count)
    }
}
