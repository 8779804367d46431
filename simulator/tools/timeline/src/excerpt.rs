//! Selects the lines of a run's log that lead to its first failure.
//!
//! A property may notice a violation seconds or minutes late, and by then the last lines of output
//! are routine again. The end of the log is therefore not enough. The excerpt contains:
//!
//! * the latest changes of the cluster;
//! * the lines that the output of the failed check [names](crate::named_lines), with their
//!   neighbors;
//! * the latest lines that were [novel](crate::novelty), in the whole run or since the preceding
//!   change;
//! * the last line of each node, and the last few records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_scenario::log::{LogEvent, Record};

use crate::novelty::NoveltyDetector;
use crate::text::{plural, truncate};
use crate::{event_text, named_lines};

/// How many of the latest records are kept in memory. The excerpt is chosen from these.
const MAX_RECORDS: usize = 20_000;
/// The length at which a line of program output is truncated.
const MAX_CHARACTERS: usize = 1000;

/// How many of the latest changes of the cluster, such as a node's start, the excerpt shows.
const MAX_CHANGES: usize = 30;
/// How many novel lines the excerpt shows. The limit applies twice: to lines that are novel in the
/// whole run, and to lines that are novel since the preceding change.
const MAX_NOVEL: usize = 16;
/// How many records before the failure the excerpt always shows.
const FINAL_RECORDS: usize = 4;
/// The highest number of nodes whose last line of output the excerpt shows.
const MAX_NODES_SHOWN: usize = 30;

/// The most lines that `last_words` returns for one program on one node.
const LAST_WORDS_OF_PROGRAM: usize = 3;
/// The most lines that `last_words` returns in all.
const LAST_WORDS: usize = 9;

/// Collects the records of a run up to its first failure, and selects those that help to explain
/// the failure.
#[derive(Debug, Default)]
pub struct FailureExcerpt {
    /// The latest changes of the cluster and lines of program output, oldest first.
    records: VecDeque<Record>,
    /// Set once the run has failed. It holds the output of the failed check, or an empty text for
    /// another kind of failure, such as a crash.
    failure: Option<String>,
}

impl FailureExcerpt {
    /// Adds the next record of the run. Records after the first failure are ignored.
    pub fn add(&mut self, record: &Record) {
        let event = match &record.event {
            _ if self.failure.is_some() => return,
            LogEvent::Check {
                failure, output, ..
            } => {
                self.failure = failure.as_ref().map(|_| output.clone().unwrap_or_default());
                return;
            }
            LogEvent::Output { program, text } => LogEvent::Output {
                program: program.clone(),
                text: truncate(text, MAX_CHARACTERS),
            },
            // The start of the cluster is always the same.
            LogEvent::Started if self.records.is_empty() => return,
            LogEvent::Quorum { .. } => return,
            other if event_text::describe(other).is_none() => return,
            other => other.clone(),
        };
        if let LogEvent::ProgramEnded { failed: true, .. } | LogEvent::Violation { .. } = event {
            self.failure = Some(String::new());
        }
        if self.records.len() == MAX_RECORDS {
            self.records.pop_front();
        }
        self.records.push_back(Record { event, ..*record });
    }

    /// Returns the selected records as lines in chronological order. A line such as `(12 lines left
    /// out)` marks each gap.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::new();
        let mut next = 0;
        for index in self.selection() {
            match index - next {
                0 => {}
                // A notice would take as much room as the single line that it replaces.
                1 => text += &format!("{}\n", self.records[next]),
                gap => text += &format!("{:>13}  ({} left out)\n", "...", plural(gap, "line")),
            }
            text += &format!("{}\n", self.records[index]);
            next = index + 1;
        }
        text
    }

    /// Returns the last lines that programs have printed before the failure. If a program has
    /// failed, the lines are those of its node, and otherwise those of all nodes.
    #[must_use]
    pub fn last_words(&self) -> String {
        let failed_node = self.records.back().and_then(|last| match last.event {
            LogEvent::ProgramEnded { failed: true, .. } => last.node,
            _ => None,
        });
        let mut counts = BTreeMap::<_, usize>::new();
        let mut lines = Vec::new();
        for record in self.records.iter().rev() {
            let (LogEvent::Output { program, text }, Some(node)) = (&record.event, record.node)
            else {
                continue;
            };
            let count = counts.entry((node, program)).or_default();
            *count += 1;
            if *count <= LAST_WORDS_OF_PROGRAM && failed_node.is_none_or(|failed| failed == node) {
                lines.push(format!("node {node}: {program}: {text}\n"));
            }
        }
        lines.into_iter().take(LAST_WORDS).rev().collect()
    }

    /// Chooses the records of the excerpt, and returns their indexes in `records`.
    fn selection(&self) -> BTreeSet<usize> {
        let lines = self
            .records
            .iter()
            .enumerate()
            .filter_map(|(index, record)| match &record.event {
                LogEvent::Output { text, .. } => Some((index, text.as_str())),
                _ => None,
            });
        let named = named_lines::named(self.failure.as_deref().unwrap_or_default(), lines);
        // `firsts` are novel in the whole run, and `reactions` since the preceding change.
        let [mut changes, mut firsts, mut reactions] = [const { Vec::new() }; 3];
        let (mut ever, mut since_change) = (NoveltyDetector::default(), NoveltyDetector::default());
        let mut by_node = BTreeMap::<_, Vec<usize>>::new();
        for (index, record) in self.records.iter().enumerate() {
            let LogEvent::Output { text, .. } = &record.event else {
                changes.push(index);
                since_change = NoveltyDetector::default();
                continue;
            };
            let node = record.node.map_or(0, |node| node.0);
            firsts.extend(ever.add(node, text).then_some(index));
            reactions.extend(since_change.add(node, text).then_some(index));
            by_node.entry(record.node).or_default().push(index);
        }
        let last = |all: Vec<usize>, count| all.into_iter().rev().take(count);
        let mut chosen = BTreeSet::from_iter(last(changes, MAX_CHANGES));
        chosen.extend(last(firsts, MAX_NOVEL).chain(last(reactions, MAX_NOVEL)));
        let end = self.records.len();
        for index in named {
            chosen.extend(index.saturating_sub(1)..end.min(index + 2));
        }
        // A node that hangs has been silent for long, so its last line may be far from the end.
        for lines_of_node in by_node.into_values().take(MAX_NODES_SHOWN) {
            chosen.extend(lines_of_node.last());
        }
        chosen.extend(end.saturating_sub(FINAL_RECORDS)..end);
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_scenario::NodeId;

    #[test]
    fn excerpt_has_violation_among_routine_lines_and_ends_at_failure() {
        let mut excerpt = FailureExcerpt::default();
        let mut add = |node, event| {
            excerpt.add(&Record {
                at: Default::default(),
                node: Some(NodeId(node)),
                event,
            })
        };
        let line = |text: String| LogEvent::Output {
            program: "p".into(),
            text,
        };
        add(1, LogEvent::Paused);
        for n in 0..1000 {
            add(1, line(format!("leads {n}")));
            add(3, line(format!("stores entry{n}")));
            if n >= 500 {
                add(2, line(format!("leads {n}")));
            }
        }
        let (failure, output) = (
            Some("it ended with 1".into()),
            Some("entry250 is lost".into()),
        );
        add(
            1,
            LogEvent::Check {
                check: "safe".into(),
                failure,
                output,
            },
        );
        add(1, line("afterwards".into()));
        let text = excerpt.text();
        for part in [
            "paused",
            "node 2     p: leads 500\n",
            "node 1     p: leads 501\n",
            "entry250\n",
            "entry999\n",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(
            text.lines().count() < 20 && !text.contains("afterwards"),
            "{text}"
        );
    }
}
