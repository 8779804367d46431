//! The timeline as text: time runs down, beside the states of the nodes stands what happened.

use crate::timeline::{Kind, Life, Row, State, Timeline, time};
use crate::text::{Text, truncate, wrap};

/// The terminal's properties.
#[derive(Clone, Copy, Debug)]
pub struct Style {
    /// Columns.
    pub width: usize,
    /// Whether it has only these characters.
    pub ascii: bool,
    /// Whether it has colors.
    pub color: bool,
}

/// The width of the times.
const TIME: usize = 9;
/// Widths of a column with its gap: for state and votes, for votes, for a colored block.
const CELLS: [(usize, usize); 4] = [(15, 1), (6, 1), (1, 1), (1, 0)];

/// What fills the cells of a state, and the colors of label and symbol, which differ in brightness.
const fn symbol(state: State) -> (char, &'static str, &'static str) {
    match state {
        State::Quorate => ('█', "97;44", "34"),
        State::NotQuorate => ('░', "30;103", "30;103"),
        State::Paused => ('▚', "7", "7"),
        State::Down => ('·', "", ""),
        State::Unseen => (' ', "", ""),
    }
}

const LEGEND: &str = "program: ┃ runs, ┊ stopped, × ended";

/// Replacements in ASCII.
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

/// Draws the timeline.
pub fn draw(timeline: &Timeline, style: Style) -> Text {
    let count = timeline.columns.len();
    let fits = |(cell, gap): &(usize, usize)| (cell + gap) * count <= (style.width - TIME) / 2;
    // In wide columns, another character is the line of the node's programs.
    let has_programs = timeline.has_programs();
    let widen = |(cell, gap): (usize, usize)| (cell + usize::from(has_programs && cell > 1), gap);
    let (cell, gap) = CELLS.into_iter().map(widen).find(fits).unwrap_or((0, 0));
    let mut drawing = Text::default();
    let mut add = |line| add_line(&mut drawing, line, style);
    add(vec![("", truncate(&timeline.title, style.width))]);
    let has_programs = has_programs && cell > 1;
    if has_programs {
        add(vec![("", LEGEND.to_owned())]);
    }
    add(vec![]);
    let (mut title, headings) = timeline.headings(cell);
    for line in header(&headings, cell, gap, style.width - TIME - 2) {
        let line = format!("{title:>TIME$}  {line}");
        add(vec![("", line.trim_end().to_owned())]);
        title = "";
    }
    let mut before: Option<&Row> = None;
    for row in &timeline.rows {
        let mut now = time(row.at);
        if before.is_some_and(|before| time(before.at) == now) {
            now.clear();
        }
        let indent = if row.kind.is_detail() { 3 } else { 1 };
        let left = TIME + 2 + (cell + gap) * count + indent;
        let color = if row.kind.is_failure() || row.kind == Kind::Clue {
            "31"
        } else {
            ""
        };
        for text in wrap(&row.text(), style.width - left) {
            let mut line = vec![("", format!("{now:>TIME$}  "))];
            if cell > 0 {
                line.extend(cells(row, before, (cell, gap), has_programs));
            }
            line.extend([("", " ".repeat(indent)), (color, text)]);
            add(line);
            now.clear();
            before = Some(row);
        }
    }
    drawing
}

/// Adds parts with their colors, as far as the terminal has colors and symbols.
fn add_line(drawing: &mut Text, mut line: Vec<(&'static str, String)>, style: Style) {
    for (color, part) in &mut line {
        if !style.color || part.is_empty() {
            *color = "";
        }
        for (symbol, ascii) in ASCII.iter().filter(|_| style.ascii) {
            if part.contains(*symbol) {
                *part = part.replace(*symbol, ascii);
            }
        }
    }
    drawing.colored_line(&line);
}

/// The cells of a row; new states have a label.
fn cells(
    row: &Row,
    before: Option<&Row>,
    (width, gap): (usize, usize),
    has_programs: bool,
) -> Vec<(&'static str, String)> {
    let width = width - usize::from(has_programs);
    let mut parts = Vec::new();
    for (column, cell) in row.cells.iter().enumerate() {
        let is_old = before.is_some_and(|before| before.cells[column].looks_like(cell));
        let label = cell.label(if is_old { 0 } else { width }, 1).concat();
        let (symbol, label_color, color) = symbol(cell.state());
        let rest = symbol.to_string().repeat(width - label.len());
        let next = row.cells.get(column + 1);
        let separator = match next.is_some_and(|next| next.is_separated(cell)) {
            true => "║",
            false => " ",
        };
        let was = before.map_or(Life::NotStarted, |before| before.cells[column].programs);
        let life = match cell.programs {
            _ if !has_programs => "",
            Life::Running => "┃",
            Life::Stopped => "┊",
            Life::Ended if was > Life::Ended => "×",
            Life::Ended | Life::NotStarted => " ",
        };
        parts.extend([
            (label_color, label),
            (color, rest),
            ("", life.to_owned() + &separator.repeat(gap)),
        ]);
    }
    parts
}

/// The headings above their columns. If these have one character, short headings run down, and from each of the
/// others a line leads to its column.
fn header(headings: &[String], cell: usize, gap: usize, width: usize) -> Vec<String> {
    let gap = " ".repeat(gap);
    if cell > 1 {
        let heading = |name: &String| format!("{:cell$}{gap}", truncate(name, cell));
        return vec![headings.iter().map(heading).collect()];
    }
    let longest = headings.iter().map(String::len).max().unwrap_or(0) * cell;
    if longest <= 2 {
        let character = |name: &String, line| name.chars().nth(line).unwrap_or(' ');
        let column = |name, line| format!("{}{gap}", character(name, line));
        let line = |line| headings.iter().map(|name| column(name, line)).collect();
        return (0..longest).map(line).collect();
    }
    let line = |(column, name): (usize, &String)| {
        truncate(&(format!("│{gap}").repeat(column) + name), width)
    };
    headings.iter().enumerate().map(line).collect()
}
