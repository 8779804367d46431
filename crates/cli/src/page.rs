//! Pages with the state of a cluster: a screen of `quorate watch`, or text.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::Widget;

use quorate_conf::escape;
use quorate_timeline::text::{Text, truncate};

/// The minimum number of lines for events, if there is room for them; all that text has.
const EVENT_LINES: u16 = 5;

/// The styles of lines.
pub(crate) const PLAIN: Style = Style::new();
pub(crate) const GOOD: Style = Style::new().fg(Color::Green);
pub(crate) const WARNING: Style = Style::new().fg(Color::Yellow);
pub(crate) const BAD: Style = Style::new().fg(Color::Red).add_modifier(Modifier::BOLD);
pub(crate) const ABSENT: Style = Style::new().add_modifier(Modifier::DIM);
const HEADING: Style = Style::new().add_modifier(Modifier::BOLD);
const BAR: Style = Style::new().add_modifier(Modifier::REVERSED);

/// A node: its line, and a short form for several columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Row {
    pub(crate) style: Style,
    pub(crate) line: String,
    pub(crate) short: String,
}

/// The content of a page, independent of its size.
#[derive(Clone, Debug, Default)]
pub(crate) struct Page {
    pub(crate) title: String,
    /// The state of the cluster, in a few lines.
    pub(crate) summary: Vec<(Style, String)>,
    /// The heading of the nodes' lines.
    pub(crate) heading: String,
    pub(crate) rows: Vec<Row>,
    /// Oldest first.
    pub(crate) events: Vec<String>,
    /// The first visible row, if there are too many.
    pub(crate) scroll: usize,
    /// The description of the keys.
    pub(crate) keys: &'static str,
}

impl Page {
    pub(crate) fn mark_outdated(&mut self, error: &str) {
        self.summary = vec![(BAD, format!("trying again: {error}"))];
        for row in &mut self.rows {
            row.style = ABSENT;
        }
    }

    /// The page as text, with the most recent events.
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

    /// The number of rows and columns for nodes.
    fn grid(&self, area: Rect) -> (usize, usize) {
        let summary = u16::try_from(self.summary.len()).unwrap_or(u16::MAX);
        // The title, a blank line, the heading, another blank line, the keys.
        let space = area.height.saturating_sub(summary.saturating_add(5));
        let events = if space > 2 * EVENT_LINES { EVENT_LINES } else { 0 };
        let rows = usize::from(space - events).min(self.rows.len());
        let widest = self.rows.iter().map(|row| row.short.chars().count()).max();
        let columns = usize::from(area.width) / (widest.unwrap_or(0) + 2);
        let needed = self.rows.len().div_ceil(rows.max(1));
        (rows, columns.min(needed).max(1))
    }

    /// The maximum of `scroll`.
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

/// Text of exactly this width.
fn cell(text: &str, width: usize, style: Style) -> Span<'static> {
    let text = truncate(&escape(text), width);
    Span::styled(format!("{text:<width$}"), style)
}

impl Page {
    fn node_lines(&self, area: Rect) -> Vec<Line<'static>> {
        let width = usize::from(area.width);
        let (rows, columns) = self.grid(area);
        let count = self.rows.len();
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
        // Drawing takes long without optimization: small heights, where parts are left out, and two large ones.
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
