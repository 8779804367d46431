//! The timeline as SVG: time runs down, beside the states of the nodes stands what happened.

use std::fmt::Write as _;

use crate::timeline::{Cell, Kind, Life, Timeline, names, time};
use crate::text::{truncate, wrap};
use crate::xml::escape_xml as escape;

/// Pixels.
const WIDTH: f64 = 1000.0;
/// The same with the output of programs.
const WIDE: f64 = 1200.0;
/// The left edge of the columns.
const LEFT: f64 = 84.0;
const TOP: f64 = 62.0;
const LINE: f64 = 18.0;
const GAP: f64 = 12.0;
const MARGIN: f64 = 14.0;
/// The most that all columns take, and the widest column.
const COLUMNS: f64 = 528.0;
const COLUMN: f64 = 116.0;
/// The part of a column for the line of its programs.
const LIFE: f64 = 14.0;
/// The width of a character.
const CHARACTER: f64 = 6.7;

const LEGEND: &str = "line beside a node: its program runs; dotted: stopped; cross: ended";

/// Blue is dark and orange light, also without colors and for color-blind readers.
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

/// Draws an SVG document.
pub fn draw(timeline: &Timeline) -> String {
    let count = timeline.columns.len();
    let has_programs = timeline.has_programs();
    let (right, life) = if has_programs {
        (WIDE, LIFE)
    } else {
        (WIDTH, 0.0)
    };
    let step = (COLUMNS / count as f64).min(COLUMN + life + GAP);
    let text_left = LEFT + step * count as f64 + 10.0;
    let mut body = Canvas::default();
    body.text((MARGIN, 24.0), "title", &timeline.title);
    // Upper and lower edge of each row.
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
            Kind::Program | Kind::Messages | Kind::Omitted => ("program", 16.0),
            Kind::Clue => ("clue", 16.0),
            Kind::Output => ("output", 16.0),
            Kind::Error | Kind::Crash => ("error", 0.0),
            Kind::Quorum | Kind::Cluster | Kind::Process => ("", 0.0),
        };
        let (top, x) = (y, text_left + indent);
        // Bold text is wider.
        let character = CHARACTER * if row.kind.is_failure() { 1.12 } else { 1.0 };
        for line in wrap(&row.text(), ((right - MARGIN - x) / character) as usize) {
            body.text((x, y + 13.0), class, &line);
            y += LINE;
        }
        edges.push((top, y));
    }
    let gap = GAP.min(step / 4.0);
    let life = life.min(step / 4.0);
    if has_programs {
        body.text((text_left, TOP - 10.0), "program", LEGEND);
    }
    let width = step - gap - life;
    let characters = (width / CHARACTER) as usize;
    let (title, headings) = timeline.headings(characters);
    body.text((MARGIN, TOP - 10.0), "node", title);
    for (column, (nodes, heading)) in timeline.columns.iter().zip(&headings).enumerate() {
        let x = LEFT + step * column as f64;
        let heading = truncate(heading, characters.max(2));
        body.text((x, TOP - 10.0), "node", &heading);
        let cells = timeline
            .rows
            .iter()
            .map(|row| row.cells[column])
            .zip(&edges);
        let cells: Vec<(Cell, &(f64, f64))> = cells.collect();
        for period in cells.chunk_by(|(one, _), (next, _)| one.looks_like(next)) {
            let (cell, &(top, _)) = period[0];
            let bottom = period[period.len() - 1].1.1;
            let class = cell.state().text().replace(' ', "-");
            let title = format!("{}: {}", names(nodes), cell.label(usize::MAX, 1).concat());
            body.rect((x, top + 1.0), (width, bottom - top - 2.0), &class, &title);
            let label = cell.label(characters, ((bottom - top) / LINE) as usize);
            for (line, text) in label.iter().enumerate() {
                let y = top + 13.0 + LINE * line as f64;
                body.text((x + 4.0, y), &format!("on-{class}"), text);
            }
        }
        draw_programs(&mut body, x + width + life * 0.6, &cells);
        for (row, &(top, bottom)) in timeline.rows.iter().zip(&edges) {
            let next = row.cells.get(column + 1);
            if next.is_some_and(|next| next.is_separated(&row.cells[column])) {
                let x = x + step - gap / 2.0;
                body.line((x, top), (x, bottom), "wall");
            }
        }
    }
    let height = y + MARGIN;
    let title = escape(&timeline.title);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" width=\"{right}\" \
         height=\"{height}\" viewBox=\"0 0 {right} {height}\">\n<title>{title}</title>\n\
         <style>\n{SHEET}</style>\n\
         <rect class=\"ground\" width=\"100%\" height=\"100%\"/>\n{}</svg>\n",
        body.0
    )
}

/// Draws a line while a node's programs exist, and a cross where they end.
fn draw_programs(body: &mut Canvas, x: f64, cells: &[(Cell, &(f64, f64))]) {
    let mut was_alive = false;
    for period in cells.chunk_by(|(one, _), (next, _)| one.programs == next.programs) {
        let (cell, &(top, _)) = period[0];
        let bottom = period[period.len() - 1].1.1;
        match cell.programs {
            Life::Running => body.line((x, top), (x, bottom), "running"),
            Life::Stopped => body.line((x, top), (x, bottom), "stopped"),
            Life::Ended if was_alive => {
                for side in [-4.0, 4.0] {
                    body.line((x - side, top + 4.0), (x + side, top + 12.0), "ended");
                }
            }
            Life::Ended | Life::NotStarted => {}
        }
        was_alive = cell.programs > Life::Ended;
    }
}

/// SVG elements in drawing order.
#[derive(Debug, Default)]
struct Canvas(String);

impl Canvas {
    /// A rectangle with a tooltip.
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
