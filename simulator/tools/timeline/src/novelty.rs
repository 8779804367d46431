//! Tells novel lines of program output, which may show a violation, from routine lines.
//!
//! Programs print thousands of lines that differ only in a counter, and a timeline has room for a
//! few. So each line is reduced to its *template*: its words, without those that contain a digit. A
//! line is *novel* if its node prints the template for the first time. It is also novel if another
//! node has begun to print the template since this node last did, because that is how two leaders
//! show up:
//!
//! ```text
//! node 1> leads 1    novel: the first "leads" of node 1
//! node 1> leads 2    routine
//! node 2> leads 3    novel: the first "leads" of node 2
//! node 1> leads 4    novel: node 1 goes on although node 2 has begun
//! node 2> leads 5    routine
//! ```

use std::collections::BTreeMap;

/// The most distinct lines of output, ignoring their numbers, that the detector remembers. At this
/// number it forgets them all, which bounds its memory if lines contain random words.
const MAX_TEMPLATES: usize = 10_000;

/// Decides for each line of program output whether the line is novel, or only repeats the words of
/// earlier lines with other numbers.
#[derive(Debug, Default)]
pub(crate) struct NoveltyDetector {
    /// The lines of output seen so far, each reduced to its words without digits (a template). For
    /// each template, the inner map lists the nodes that have printed it.
    ///
    /// The value is how many nodes were listed when that node last printed the line. If more are
    /// listed by its next time, the line counts as new again.
    templates: BTreeMap<String, BTreeMap<u32, usize>>,
}

impl NoveltyDetector {
    /// Records a line that a program on `node` has printed, and returns whether it says something
    /// new. Lines that differ only in words with digits count as the same.
    ///
    /// A line is new the first time that this node prints it. It is new again if, since then,
    /// another node has printed it for the first time.
    pub(crate) fn add(&mut self, node: u32, line: &str) -> bool {
        if self.templates.len() == MAX_TEMPLATES {
            self.templates.clear();
        }
        let words = line.split(|letter: char| !letter.is_alphanumeric());
        let template = words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
        let nodes = self.templates.entry(template.collect()).or_default();
        // `count` is the number of nodes that have printed the template, including this one. The
        // line is novel unless this node's previous line of that template stored the same count.
        let count = nodes.len() + usize::from(!nodes.contains_key(&node));
        nodes.insert(node, count) != Some(count)
    }
}
