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

/// At this number of templates the detector forgets them all, which bounds its memory if lines
/// contain random words.
const MAX_TEMPLATES: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct NoveltyDetector {
    /// For each template, the nodes that have printed it. A node's value is the number of nodes
    /// that were listed when that node last printed the template.
    templates: BTreeMap<String, BTreeMap<u32, usize>>,
}

impl NoveltyDetector {
    /// Records a line that a program on `node` has printed, and returns whether it is novel.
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
