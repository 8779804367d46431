//! Draws a timeline as text for a terminal.
//!
//! Time runs down. Each line has the time, a bar for the state of each group of nodes, and what has
//! happened:
//!
//! ```text
//!            node 1          node 2
//!   0.000 s  quorate 2/2████ quorate 2/2████  nodes 1 2 quorate, 2 of 2 votes
//!   4.000 s  ███████████████ down···········  node 2 killed
//! ```
//!
//! The bars take at most half of the width beside the times. With many columns they shrink, first
//! to the votes and then to a single character, and in the end they are left out.

use crate::text::{Text, truncate, wrap};
use crate::timeline::{NodeState, ProgramState, Row, RowKind, Timeline, time};

/// What the terminal can display.
#[derive(Clone, Copy, Debug)]
pub struct Style {
    /// The width of the terminal, in characters.
    pub width: usize,
    /// Whether the drawing may use only ASCII characters.
    pub ascii: bool,
    /// Whether the drawing may use colors.
    pub color: bool,
}

/// The width of the column of times, in characters.
const TIME: usize = 9;
/// The possible widths of a node's column, each with the gap that follows the column. The first
/// layout that fits is used. The layouts have room for the state and the votes, for the votes only,
/// and for a single colored block.
const CELL_LAYOUTS: [(usize, usize); 4] = [(15, 1), (6, 1), (1, 1), (1, 0)];

/// Returns the character that fills the bar of a state, the color of the bar's label, and the color
/// of the fill. The colors are ANSI SGR codes, and differ in brightness between the states.
const fn symbol(state: NodeState) -> (char, &'static str, &'static str) {
    match state {
        NodeState::Quorate => ('█', "97;44", "34"),
        NodeState::NotQuorate => ('░', "30;103", "30;103"),
        NodeState::Paused => ('▚', "7", "7"),
        NodeState::Down => ('·', "", ""),
        NodeState::Unseen => (' ', "", ""),
    }
}

/// The ANSI SGR code for the text of failures.
const RED: &str = "31";

const LEGEND: &str = "program: ┃ runs, ┊ stopped, × ended";

/// The ASCII replacement for each special character of the drawing.
const ASCII: [(char, &str); 10] = [
    ('┃', "!"),
    ('┊', ":"),
    ('×', "x"),
    ('█', "#"),
    ('░', "-"),
    ('▚', "="),
    ('·', "."),
    ('║', "|"),
    ('│', "|"),
    ('…', "~"),
];

/// Draws the timeline as lines of text that fit the terminal's width.
pub fn draw(timeline: &Timeline, style: Style) -> Text {
    let count = timeline.columns.len();
    let (cell, gap) = choose_layout(timeline, style.width);
    let has_programs = timeline.has_programs() && cell > 1;
    let mut drawing = Text::default();
    // Each part of a line is a pair of a color and a text. The color "" means plain text.
    let mut add = |line| add_line(&mut drawing, line, style);
    add(vec![("", truncate(&timeline.title, style.width))]);
    if has_programs {
        add(vec![("", LEGEND.to_owned())]);
    }
    add(vec![]);
    let (mut title, headings) = timeline.headings(cell);
    for line in draw_header(&headings, cell, gap, style.width - TIME - 2) {
        let line = format!("{title:>TIME$}  {line}");
        add(vec![("", line.trim_end().to_owned())]);
        // Only the first line of the header has a caption.
        title = "";
    }
    // Draw the rows. A row shows its time only if that differs from the previous row's.
    let mut before: Option<&Row> = None;
    for row in &timeline.rows {
        let mut now = time(row.at);
        if before.is_some_and(|before| time(before.at) == now) {
            now.clear();
        }
        let indent = if row.kind.is_detail() { 3 } else { 1 };
        let left = TIME + 2 + (cell + gap) * count + indent;
        let color = if row.kind.is_failure() || row.kind == RowKind::NamedOutput {
            RED
        } else {
            ""
        };
        // A wrapped text repeats the bars on each line, but not their labels or the time.
        for text in wrap(&row.text(), style.width - left) {
            let mut line = vec![("", format!("{now:>TIME$}  "))];
            if cell > 0 {
                line.extend(draw_cells(row, before, (cell, gap), has_programs));
            }
            line.extend([("", " ".repeat(indent)), (color, text)]);
            add(line);
            now.clear();
            before = Some(row);
        }
    }
    drawing
}

/// Returns the width of a column and the gap after it: the widest layout whose bars take at most
/// half of `terminal_width` beside the times. Both are 0 if there is no room for bars.
fn choose_layout(timeline: &Timeline, terminal_width: usize) -> (usize, usize) {
    let has_programs = timeline.has_programs();
    let room = (terminal_width - TIME) / 2;
    let fits = |(cell, gap): &(usize, usize)| (cell + gap) * timeline.columns.len() <= room;
    // A wide column gets one more character, for the lifeline that shows when its programs run.
    let widen = |(cell, gap): (usize, usize)| (cell + usize::from(has_programs && cell > 1), gap);
    let mut layouts = CELL_LAYOUTS.into_iter().map(widen);
    layouts.find(fits).unwrap_or((0, 0))
}

/// Adds a line that consists of pairs of a color and a text. Drops the colors and replaces the
/// special characters if `style` requires it.
fn add_line(drawing: &mut Text, mut line: Vec<(&'static str, String)>, style: Style) {
    for (color, part) in &mut line {
        if !style.color || part.is_empty() {
            *color = "";
        }
        for (symbol, ascii) in ASCII {
            if style.ascii && part.contains(symbol) {
                *part = part.replace(symbol, ascii);
            }
        }
    }
    drawing.colored_line(&line);
}

/// Draws the bars and lifelines of a `row`, as pairs of a color and a text. A bar has a label, such
/// as `quorate`, only if its state differs from that in the row `before`.
fn draw_cells(
    row: &Row,
    before: Option<&Row>,
    (width, gap): (usize, usize),
    has_programs: bool,
) -> Vec<(&'static str, String)> {
    // The last character of each column belongs to the lifeline.
    let width = width - usize::from(has_programs);
    let mut parts = Vec::new();
    for (column, cell) in row.cells.iter().enumerate() {
        // Label the bar only if the state has changed, and fill the rest with the state's symbol.
        let is_old = before.is_some_and(|before| before.cells[column].looks_like(cell));
        let label = cell.label(if is_old { 0 } else { width }, 1).concat();
        let (symbol, label_color, color) = symbol(cell.state());
        let rest = symbol.to_string().repeat(width - label.len());
        // A double line between two columns marks a network partition.
        let next = row.cells.get(column + 1);
        let is_separated = next.is_some_and(|next| next.is_separated(cell));
        let separator = if is_separated { "║" } else { " " };
        // Draw a line while the programs exist, and a cross in the row in which they end.
        let was = before.map_or(ProgramState::NotStarted, |before| {
            before.cells[column].programs
        });
        let lifeline = match cell.programs {
            _ if !has_programs => "",
            ProgramState::Running => "┃",
            ProgramState::Stopped => "┊",
            ProgramState::Ended if was > ProgramState::Ended => "×",
            ProgramState::Ended | ProgramState::NotStarted => " ",
        };
        parts.extend([
            (label_color, label),
            (color, rest),
            ("", lifeline.to_owned() + &separator.repeat(gap)),
        ]);
    }
    parts
}

/// Returns the lines that put the `headings` above columns of `cell` characters, which are `gap`
/// characters apart. `width` is the room for a line.
///
/// If a column is only one character wide, headings of up to two characters are written downwards.
/// If any heading is longer, each heading gets its own line, and a vertical line leads down to its
/// column.
fn draw_header(headings: &[String], cell: usize, gap: usize, width: usize) -> Vec<String> {
    let gap = " ".repeat(gap);
    if cell > 1 {
        let heading = |name: &String| format!("{:cell$}{gap}", truncate(name, cell));
        return vec![headings.iter().map(heading).collect()];
    }
    // `cell` is 1 here, or 0 if there are no bars, which then gives no lines.
    let longest = headings.iter().map(String::len).max().unwrap_or(0) * cell;
    if longest <= 2 {
        let mut lines = vec![String::new(); longest];
        for (position, line) in lines.iter_mut().enumerate() {
            for heading in headings {
                line.push(heading.chars().nth(position).unwrap_or(' '));
                line.push_str(&gap);
            }
        }
        return lines;
    }
    let line = |(column, name): (usize, &String)| {
        truncate(&(format!("│{gap}").repeat(column) + name), width)
    };
    headings.iter().enumerate().map(line).collect()
}
