//! Lays out the state of a cluster, as a screen of `quorate watch` or as plain text.
//!
//! `quorate status`, `quorate ctl status` and `quorate watch` all fill a [`Page`]. From top to
//! bottom, a page has a title, a summary, a row for each node, and the latest events. If the nodes
//! do not fit on the screen, they are shown in a short form in several columns, and scroll if that
//! is not enough.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::Widget;

use quorate_conf::escape;
use quorate_timeline::text::{Text, truncate};

/// The number of lines that a screen reserves for events if it is high enough. Plain text shows at
/// most this many events.
const EVENT_LINES: u16 = 5;

pub(crate) const PLAIN: Style = Style::new();
/// The style of a line with good news, such as a quorate node.
pub(crate) const GOOD: Style = Style::new().fg(Color::Green);
/// The style of a line that needs attention, such as a partition or a link that is down.
pub(crate) const WARNING: Style = Style::new().fg(Color::Yellow);
/// The style of a line with bad news, such as lost quorum or a failed expectation.
pub(crate) const BAD: Style = Style::new().fg(Color::Red).add_modifier(Modifier::BOLD);
/// The style of a node that is down, or whose state is outdated.
pub(crate) const ABSENT: Style = Style::new().add_modifier(Modifier::DIM);
const HEADING: Style = Style::new().add_modifier(Modifier::BOLD);
/// The style of the bars at the top and the bottom of the screen.
const BAR: Style = Style::new().add_modifier(Modifier::REVERSED);

/// One node's entry in the table of nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Row {
    pub(crate) style: Style,
    /// The full text, for a layout with one node on each line.
    pub(crate) line: String,
    /// The abbreviated text, for a layout with several nodes on each line.
    pub(crate) short: String,
}

/// The state of a cluster as lines of text, which do not yet depend on the size of the screen.
#[derive(Clone, Debug, Default)]
pub(crate) struct Page {
    pub(crate) title: String,
    /// A few lines about the cluster as a whole, such as whether it is quorate.
    pub(crate) summary: Vec<(Style, String)>,
    /// The line with the column titles, above the rows of the nodes.
    pub(crate) heading: String,
    pub(crate) rows: Vec<Row>,
    /// A line for each recent event of the cluster, with the oldest event first.
    pub(crate) events: Vec<String>,
    /// The index of the first visible row, if the rows do not all fit on the screen.
    pub(crate) scroll: usize,
    /// The help line at the bottom of the screen, which lists the keys that the user can press.
    pub(crate) keys: &'static str,
}

impl Page {
    /// Shows that the page could not be updated: the error replaces the summary, and the nodes are
    /// dimmed.
    pub(crate) fn mark_outdated(&mut self, error: &str) {
        self.summary = vec![(BAD, format!("trying again: {error}"))];
        for row in &mut self.rows {
            row.style = ABSENT;
        }
    }

    /// Returns the page as plain text, with all nodes and the most recent events.
    pub(crate) fn text(&self) -> Text {
        let mut text = Text::default();
        text.line(self.title.trim_start());
        self.summary.iter().for_each(|(_, line)| text.line(line));
        text.line("");
        text.line(&self.heading);
        for row in &self.rows {
            text.line(row.line.trim_end());
        }
        if !self.events.is_empty() {
            text.line("");
        }
        let first = self.events.len().saturating_sub(EVENT_LINES.into());
        for event in &self.events[first..] {
            text.line(event);
        }
        text
    }

    /// Returns the number of lines that the nodes get on a screen of the size `area`, and the
    /// number of nodes side by side on each line.
    fn grid(&self, area: Rect) -> (usize, usize) {
        let summary = u16::try_from(self.summary.len()).unwrap_or(u16::MAX);
        // Five further lines are taken: the title, a blank line, the heading, another blank line,
        // and the keys.
        let space = area.height.saturating_sub(summary.saturating_add(5));
        // Reserve lines for events only if the nodes keep more lines than the events get.
        let events = if space > 2 * EVENT_LINES {
            EVENT_LINES
        } else {
            0
        };
        let rows = usize::from(space - events).min(self.rows.len());
        let widest = self.rows.iter().map(|row| row.short.chars().count()).max();
        let columns = usize::from(area.width) / (widest.unwrap_or(0) + 2);
        let needed = self.rows.len().div_ceil(rows.max(1));
        (rows, columns.min(needed).max(1))
    }

    /// Returns the value of `scroll` at which the last node becomes visible.
    pub(crate) fn last_scroll(&self, area: Rect) -> usize {
        let (rows, columns) = self.grid(area);
        self.rows.len().saturating_sub(rows * columns)
    }
}

impl Widget for &Page {
    fn render(self, area: Rect, buffer: &mut Buffer) {
        if area.is_empty() {
            return;
        }
        let (width, height) = (usize::from(area.width), usize::from(area.height));
        let line = |text: &str, style| Line::from(cell(text, width, style));
        let mut lines = vec![line(&self.title, BAR)];
        lines.extend(self.summary.iter().map(|(style, text)| line(text, *style)));
        lines.push(Line::default());
        lines.extend(self.node_lines(area));
        let keys = usize::from(!self.keys.is_empty());
        let space = height.saturating_sub(lines.len() + keys);
        // The events get the lines that are left, after a blank line.
        if space >= 2 {
            lines.push(Line::default());
            let first = self.events.len().saturating_sub(space - 1);
            lines.extend(self.events[first..].iter().map(|event| line(event, PLAIN)));
        }
        if keys > 0 {
            lines.resize(height - 1, Line::default());
            lines.push(line(self.keys, BAR));
        }
        ratatui::text::Text::from(lines).render(area, buffer);
    }
}

/// Escapes a text, and cuts or pads it to exactly `width` characters.
fn cell(text: &str, width: usize, style: Style) -> Span<'static> {
    let text = truncate(&escape(text), width);
    Span::styled(format!("{text:<width$}"), style)
}

impl Page {
    /// Returns the table of nodes for a screen of the size `area`, with its heading first. If the
    /// nodes need several columns, each column is filled from top to bottom before the next.
    fn node_lines(&self, area: Rect) -> Vec<Line<'static>> {
        let width = usize::from(area.width);
        let (rows, columns) = self.grid(area);
        let count = self.rows.len();
        // If each node has a line of its own, show the full rows. Otherwise show the short forms of
        // as many nodes as fit, beginning at the scroll position.
        if columns == 1 && rows == count {
            let nodes = self
                .rows
                .iter()
                .map(|row| cell(&row.line, width, row.style));
            let heading = cell(&self.heading, width, HEADING);
            return [heading].into_iter().chain(nodes).map(Line::from).collect();
        }
        let first = self.scroll.min(self.last_scroll(area));
        let shown = &self.rows[first..(first + rows * columns).min(count)];
        let heading = if shown.len() < count {
            format!("nodes, {} to {} of {count}", first + 1, first + shown.len())
        } else {
            format!("{count} nodes")
        };
        let mut lines = vec![Line::from(cell(&heading, width, HEADING))];
        lines.extend((0..rows).map(|at| {
            let nodes = shown.iter().skip(at).step_by(rows);
            let cells = nodes.map(|row| cell(&row.short, width / columns, row.style));
            Line::from_iter(cells)
        }));
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ratatui::buffer::Cell;

    fn page(nodes: usize) -> Page {
        let row = |n: usize| Row {
            style: GOOD,
            line: format!("{n:>4} up quorate"),
            short: format!("{n:>4} up"),
        };
        Page {
            title: "title".to_owned(),
            summary: vec![(BAD, "fact".to_owned())],
            heading: "node".to_owned(),
            rows: (1..=nodes).map(row).collect(),
            events: (1..=20).map(|n| format!("event {n}")).collect(),
            scroll: 0,
            keys: "q quits",
        }
    }

    fn drawn(page: &Page, width: u16, height: u16) -> String {
        let area = Rect::new(0, 0, width, height);
        let mut buffer = Buffer::empty(area);
        page.render(area, &mut buffer);
        let rows = buffer.content.chunks(usize::from(width.max(1)));
        let line = |row: &[Cell]| row.iter().map(Cell::symbol).collect::<String>();
        rows.map(|row| line(row).trim_end().to_owned() + "\n")
            .collect()
    }

    #[test]
    fn page_fits_terminal_of_any_size() {
        // Drawing is slow without optimization. So try only the small heights, at which parts of
        // the page are left out, and two large heights.
        let heights = || (0..12).chain([24, 59]);
        for nodes in [0, 1, 32, 2000] {
            let mut page = page(nodes);
            for (width, height) in (0..100)
                .step_by(7)
                .flat_map(|w| heights().map(move |h| (w, h)))
            {
                page.scroll = usize::from(width) * 50;
                drawn(&page, width, height);
            }
        }
    }

    #[test]
    fn nodes_share_lines_if_there_are_many() {
        let text = drawn(&page(3), 80, 24);
        assert!(text.contains("\n   3 up quorate\n\nevent 6\n"), "{text}");
        assert!(text.ends_with("event 20\nq quits\n"), "{text}");
        let text = drawn(&page(32), 80, 24);
        assert!(text.contains("32 nodes\n   1 up"), "{text}");
        assert!(
            text.contains("  32 up\n") && text.contains("event 20\n"),
            "{text}"
        );
    }

    #[test]
    fn page_scrolls_if_nodes_do_not_fit() {
        let mut page = page(384);
        let text = drawn(&page, 80, 24);
        assert!(text.contains("nodes, 1 to 104 of 384"), "{text}");
        page.scroll = usize::MAX;
        let text = drawn(&page, 80, 24);
        assert!(
            text.contains("nodes, 281 to 384 of 384") && text.contains(" 384 up"),
            "{text}"
        );
    }
}
