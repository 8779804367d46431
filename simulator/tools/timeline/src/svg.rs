//! Draws a timeline as SVG.
//!
//! Time runs down. From left to right, the picture shows the times, a column of colored boxes for
//! the states of each group of nodes, and the text of each row. Beside a column, a *lifeline* shows
//! when the programs of its nodes run. All lengths are in pixels.

use std::fmt::Write as _;

use crate::text::{truncate, wrap};
use crate::timeline::{Cell, ProgramState, RowKind, Timeline, names, time};
use crate::xml::escape_xml as escape;

/// The width of a picture without programs.
const WIDTH: f64 = 1000.0;
/// The width of a picture that also shows programs and their output.
const WIDTH_WITH_PROGRAMS: f64 = 1200.0;
/// The x coordinate at which the first column of nodes begins.
const LEFT: f64 = 84.0;
/// The y coordinate at which the first row begins.
const TOP: f64 = 62.0;
const LINE_HEIGHT: f64 = 18.0;
/// The space between two columns of nodes, unless the columns are narrow.
const GAP: f64 = 12.0;
const MARGIN: f64 = 14.0;
/// The width that all columns of nodes may take together.
const MAX_TOTAL_WIDTH: f64 = 528.0;
const MAX_COLUMN_WIDTH: f64 = 116.0;
/// The room beside a column for its lifeline.
const LIFELINE_WIDTH: f64 = 14.0;
/// The estimated width of a character, by which text is wrapped.
const CHAR_WIDTH: f64 = 6.7;

const LEGEND: &str = "line beside a node: its program runs; dotted: stopped; cross: ended";

/// The picture's style sheet. Quorate nodes are dark blue and the others light orange, so the
/// states also differ in grayscale and for color-blind readers.
const SHEET: &str = "\
text{font:12px 'DejaVu Sans',Verdana,sans-serif;fill:#1b1f24}
.title{font-size:15px;font-weight:bold}
.node{font-size:11px;font-weight:bold}
.time,.program{fill:#57606a}
.error{fill:#b3001b;font-weight:bold}
.ground{fill:#fff}
.output,.clue{font-family:'DejaVu Sans Mono',monospace;font-size:11px;fill:#0b6b3a}
.clue{fill:#b3001b;font-weight:bold}
.running,.stopped,.ended{stroke:#0b6b3a;stroke-width:3}
.stopped{stroke-dasharray:2 4}
.ended{stroke:#b3001b;stroke-width:2.5}
.line{stroke:#d0d7de}
.wall{stroke:#1b1f24;stroke-width:5}
.quorate{fill:#1f5fa8}
.not-quorate{fill:#ffc24d}
.paused{fill:none;stroke:#57606a;stroke-width:1.5}
.down,.not-seen{fill:none;stroke:#8c959f;stroke-dasharray:2 3}
.on-quorate{fill:#fff}
.on-not-quorate{fill:#1b1f24}
.on-paused,.on-down,.on-not-seen{fill:#57606a}
@media (prefers-color-scheme:dark){
text{fill:#e6edf3}.time,.program,.on-paused,.on-down,.on-not-seen{fill:#9da7b3}
.on-quorate{fill:#fff}.on-not-quorate{fill:#1b1f24}
.ground{fill:#0d1117}.line{stroke:#30363d}.wall{stroke:#e6edf3}.error,.clue{fill:#ff7b86}
.output{fill:#6fdd8b}.running,.stopped{stroke:#6fdd8b}.ended{stroke:#ff7b86}
}
";

/// The y coordinates of the upper and the lower edge of a row.
type Edges = (f64, f64);

pub fn draw(timeline: &Timeline) -> String {
    let count = timeline.columns.len();
    let has_programs = timeline.has_programs();
    let (right, lifeline) = if has_programs {
        (WIDTH_WITH_PROGRAMS, LIFELINE_WIDTH)
    } else {
        (WIDTH, 0.0)
    };
    // The distance from one column to the next. Many columns share the available width.
    let step = (MAX_TOTAL_WIDTH / count as f64).min(MAX_COLUMN_WIDTH + lifeline + GAP);
    let text_left = LEFT + step * count as f64 + 10.0;
    let mut body = Canvas::default();
    body.text((MARGIN, 24.0), "title", &timeline.title);
    // The rows come first, because their wrapped text decides the height of the boxes.
    let edges = draw_rows(&mut body, timeline, text_left, right);
    // Draw the columns of nodes. In a narrow column, the gap and the lifeline shrink too.
    let gap = GAP.min(step / 4.0);
    let lifeline = lifeline.min(step / 4.0);
    if has_programs {
        body.text((text_left, TOP - 10.0), "program", LEGEND);
    }
    let width = step - gap - lifeline;
    let characters = (width / CHAR_WIDTH) as usize;
    let (title, headings) = timeline.headings(characters);
    body.text((MARGIN, TOP - 10.0), "node", title);
    for (column, (nodes, heading)) in timeline.columns.iter().zip(&headings).enumerate() {
        let x = LEFT + step * column as f64;
        let heading = truncate(heading, characters.max(2));
        body.text((x, TOP - 10.0), "node", &heading);
        let cells = timeline.rows.iter().map(|row| row.cells[column]);
        let cells: Vec<(Cell, &Edges)> = cells.zip(&edges).collect();
        // Draw one box for each period in which the column's state stays the same.
        for period in cells.chunk_by(|(one, _), (next, _)| one.looks_like(next)) {
            let (cell, &(top, _)) = period[0];
            let (_, &(_, bottom)) = period[period.len() - 1];
            let class = cell.state().css_class();
            let title = format!("{}: {}", names(nodes), cell.label(usize::MAX, 1).concat());
            body.rect((x, top + 1.0), (width, bottom - top - 2.0), &class, &title);
            let label = cell.label(characters, ((bottom - top) / LINE_HEIGHT) as usize);
            for (line, text) in label.iter().enumerate() {
                let y = top + 13.0 + LINE_HEIGHT * line as f64;
                body.text((x + 4.0, y), &format!("on-{class}"), text);
            }
        }
        draw_lifeline(&mut body, x + width + lifeline * 0.6, &cells);
        // Draw a thick line where a partition separates this column from the next.
        for (row, &(top, bottom)) in timeline.rows.iter().zip(&edges) {
            let next = row.cells.get(column + 1);
            if next.is_some_and(|next| next.is_separated(&row.cells[column])) {
                let x = x + step - gap / 2.0;
                body.line((x, top), (x, bottom), "wall");
            }
        }
    }
    let height = edges.last().map_or(TOP, |(_, bottom)| *bottom) + MARGIN;
    let title = escape(&timeline.title);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" width=\"{right}\" \
         height=\"{height}\" viewBox=\"0 0 {right} {height}\">\n<title>{title}</title>\n\
         <style>\n{SHEET}</style>\n\
         <rect class=\"ground\" width=\"100%\" height=\"100%\"/>\n{}</svg>\n",
        body.0
    )
}

/// Draws the time and the text of each row, and returns the edges of the rows. The text is wrapped
/// between the x coordinates `text_left` and `right`, so rows differ in height.
fn draw_rows(body: &mut Canvas, timeline: &Timeline, text_left: f64, right: f64) -> Vec<Edges> {
    let mut edges = Vec::new();
    let mut y = TOP;
    let mut before = String::new();
    for row in &timeline.rows {
        let now = time(row.at);
        if now != before {
            body.line((MARGIN, y), (right - MARGIN, y), "line");
            body.text((MARGIN, y + 13.0), "time", &now);
            before = now;
        }
        let (class, indent) = match row.kind {
            RowKind::Program | RowKind::Messages | RowKind::Omitted => ("program", 16.0),
            RowKind::NamedOutput => ("clue", 16.0),
            RowKind::Output => ("output", 16.0),
            RowKind::Error | RowKind::Crash => ("error", 0.0),
            RowKind::Quorum | RowKind::Cluster | RowKind::Process => ("", 0.0),
        };
        let (top, x) = (y, text_left + indent);
        // Bold text is wider.
        let character = CHAR_WIDTH * if row.kind.is_failure() { 1.12 } else { 1.0 };
        for line in wrap(&row.text(), ((right - MARGIN - x) / character) as usize) {
            body.text((x, y + 13.0), class, &line);
            y += LINE_HEIGHT;
        }
        edges.push((top, y));
    }
    edges
}

/// Draws a column's lifeline at `x`: dotted while a program is stopped, and with a cross where the
/// programs end.
fn draw_lifeline(body: &mut Canvas, x: f64, cells: &[(Cell, &Edges)]) {
    let mut was_alive = false;
    for period in cells.chunk_by(|(one, _), (next, _)| one.programs == next.programs) {
        let (cell, &(top, _)) = period[0];
        let (_, &(_, bottom)) = period[period.len() - 1];
        match cell.programs {
            ProgramState::Running => body.line((x, top), (x, bottom), "running"),
            ProgramState::Stopped => body.line((x, top), (x, bottom), "stopped"),
            ProgramState::Ended if was_alive => {
                for side in [-4.0, 4.0] {
                    body.line((x - side, top + 4.0), (x + side, top + 12.0), "ended");
                }
            }
            ProgramState::Ended | ProgramState::NotStarted => {}
        }
        was_alive = cell.programs > ProgramState::Ended;
    }
}

#[derive(Debug, Default)]
struct Canvas(String);

impl Canvas {
    /// Draws a rectangle with `title` as its tooltip.
    fn rect(&mut self, (x, y): (f64, f64), (width, height): (f64, f64), class: &str, title: &str) {
        // Writing to a string does not fail.
        let _ = writeln!(
            self.0,
            "<rect class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" \
             height=\"{height:.1}\" rx=\"2\"><title>{}</title></rect>",
            escape(title)
        );
    }

    fn line(&mut self, (x1, y1): (f64, f64), (x2, y2): (f64, f64), class: &str) {
        let ends = format!("x1=\"{x1:.1}\" y1=\"{y1:.1}\" x2=\"{x2:.1}\" y2=\"{y2:.1}\"");
        let _ = writeln!(self.0, "<line class=\"{class}\" {ends}/>");
    }

    fn text(&mut self, (x, y): (f64, f64), class: &str, text: &str) {
        if !text.is_empty() {
            let text = escape(text);
            let _ = writeln!(
                self.0,
                "<text class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\">{text}</text>"
            );
        }
    }
}
