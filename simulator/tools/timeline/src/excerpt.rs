//! Selects the lines of a run that lead to its first failure.
//!
//! A property notices a violation seconds or minutes late, and by then the last lines are routine again. So the excerpt has
//! the changes of the cluster, the lines that the property's output names, and those that were [`News`], in the whole run or
//! since the last change.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_scenario::log::{LogEvent, Record};

use crate::novelty::News;
use crate::text::{plural, truncate};
use crate::{event_text, named_lines};

/// The most records that are kept, and the most characters of one.
const KEPT: usize = 20_000;
const CHARACTERS: usize = 1000;

/// The most lines of each sort. The latest are shown.
const CHANGES: usize = 30;
const NEWS: usize = 16;
const LAST: usize = 4;

/// The most last words of one program on one node, and of all programs together.
const LAST_WORDS_OF_PROGRAM: usize = 3;
const LAST_WORDS: usize = 9;

/// The last records up to the first failure of a run.
#[derive(Debug, Default)]
pub struct FailureExcerpt {
    records: VecDeque<Record>,
    /// What the failed check has printed, from the failure on.
    failure: Option<String>,
}

impl FailureExcerpt {
    /// Takes the next record of the run.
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
                text: truncate(text, CHARACTERS),
            },
            // The start of the cluster is always the same.
            LogEvent::Started if self.records.is_empty() => return,
            LogEvent::Quorum { .. } => return,
            other if event_text::event(other).is_none() => return,
            other => other.clone(),
        };
        if let LogEvent::ProgramEnded { failed: true, .. } | LogEvent::Violation { .. } = event {
            self.failure = Some(String::new());
        }
        if self.records.len() == KEPT {
            self.records.pop_front();
        }
        self.records.push_back(Record { event, ..*record });
    }

    /// The selected lines in their order, with the number of those between them.
    #[must_use]
    pub fn text(&self) -> String {
        let (mut text, mut next) = (String::new(), 0);
        for index in self.selection() {
            match index - next {
                0 => {}
                1 => text += &format!("{}\n", self.records[next]),
                gap => text += &format!("{:>13}  ({} left out)\n", "...", plural(gap, "line")),
            }
            text += &format!("{}\n", self.records[index]);
            next = index + 1;
        }
        text
    }

    /// The last lines of output before the failure: on the node whose program has failed, or else
    /// on each node.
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
        let [mut changes, mut firsts, mut reactions] = [const { Vec::new() }; 3];
        let (mut ever, mut since_change) = (News::default(), News::default());
        let mut latest = BTreeMap::<_, Vec<usize>>::new();
        for (index, record) in self.records.iter().enumerate() {
            let LogEvent::Output { text, .. } = &record.event else {
                changes.push(index);
                since_change = News::default();
                continue;
            };
            let node = record.node.map_or(0, |node| node.0);
            firsts.extend(ever.add(node, text).then_some(index));
            reactions.extend(since_change.add(node, text).then_some(index));
            latest.entry(record.node).or_default().push(index);
        }
        let last = |all: Vec<usize>, count| all.into_iter().rev().take(count);
        let mut chosen = BTreeSet::from_iter(last(changes, CHANGES));
        chosen.extend(last(firsts, NEWS).chain(last(reactions, NEWS)));
        let end = self.records.len();
        chosen.extend(
            named
                .into_iter()
                .flat_map(|index| index.saturating_sub(1)..end.min(index + 2)),
        );
        // A node that hangs has been silent for long.
        chosen.extend(
            latest
                .into_values()
                .take(CHANGES)
                .flat_map(|own| last(own, 1)),
        );
        chosen.extend(end.saturating_sub(LAST)..end);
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
