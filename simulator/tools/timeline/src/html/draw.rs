//! Writes the lines of a [`Page`] as HTML. All text that comes from the log is escaped here.

use std::collections::BTreeSet;

use super::find_summary::Lead;
use super::page::{Direction, Page, PageLine};
use crate::text::plural;
use crate::timeline::{NodeState, RowKind};
use crate::xml::escape_xml as escape;

impl Page {
    /// Returns the page as a complete HTML document. `details`, such as the backtrace of a crash,
    /// are shown below the first failure. `lead` is an introduction above the timeline.
    #[must_use]
    pub fn draw(mut self, title: &str, details: &str, lead: Option<Lead<'_>>) -> String {
        self.push_steps_before(None);
        let mut lines = Vec::from(std::mem::take(&mut self.lines));
        // Only the end of the log tells which nodes each message has reached.
        for line in &mut lines {
            if let Some((direction, id)) = line.message {
                line.is_routine = !self.messages.is_notable(id);
                if direction == Direction::Sends {
                    line.text += &self.messages.describe_delivery(id).unwrap_or_default();
                }
            }
        }
        // Without a seeded schedule, the log does not say how programs have ended. The failure may
        // then have no line, and the details go at the end of the page.
        let mut end = String::new();
        match lines.iter_mut().find(|line| line.kind.is_failure()) {
            _ if details.is_empty() => {}
            Some(failure) => failure.text += &format!("\n{details}"),
            None => end = format!("<pre class=\"failure\">{}</pre>\n", escape(details)),
        }
        let parts = lines.chunk_by(|one, next| one.is_routine && next.is_routine);
        let body = format!(
            "<h1>{}</h1>\n{}{}<main>\n{}{end}<svg aria-hidden=\"true\"></svg>\n</main>\n<script>\n{}</script>\n",
            escape(title),
            lead.map_or_default(Lead::to_html),
            self.header(&lines),
            String::from_iter(parts.map(|part| self.fold(part))),
            include_str!("timeline.js")
        );
        super::document(title, &body)
    }

    /// Returns the HTML header of the event list: the filters by node and text, the buttons, the
    /// legend of the colors, and the node ids as column headings.
    fn header(&self, lines: &[PageLine]) -> String {
        let nodes = BTreeSet::from_iter(lines.iter().filter_map(|line| line.node));
        let options =
            String::from_iter(nodes.iter().map(|node| format!("<option>{node}</option>")));
        let states = [
            NodeState::Quorate,
            NodeState::NotQuorate,
            NodeState::Paused,
            NodeState::Down,
        ];
        let legend =
            states.map(|state| format!("<i class=\"{}\"></i>{}", state.css_class(), state.text()));
        let lanes = String::from_iter(self.lanes.keys().map(|node| format!("<i>{node}</i>")));
        let left_out = match self.left_out {
            0 => String::new(),
            count => format!(
                "This page leaves out {}. Choose another part with --since and --until.",
                plural(count, "line")
            ),
        };
        format!(
            "<header>\n<nav>\n\
             <label>Node <select id=\"node\"><option value=\"\">all</option>{options}</select></label>\n\
             <label>Text <input id=\"text\" type=\"search\"></label>\n\
             <label><input id=\"unfold\" type=\"checkbox\"> Unfold all</label>\n\
             <button id=\"to-failure\">Go to the failure</button>\n<button id=\"to-named\">Previous named line</button>\n\
             <span class=\"legend\">{}</span>\n</nav>\n\
             <div class=\"line\"><time>seconds</time>{lanes}<b></b><span>{left_out}</span></div>\n</header>\n",
            legend.concat()
        )
    }

    /// Returns the HTML for a group of lines. A single line is shown directly, and several lines
    /// are folded under a summary that counts them.
    fn fold(&self, lines: &[PageLine]) -> String {
        let html = String::from_iter(lines.iter().map(|line| self.line(line)));
        // The pattern matches only two or more lines.
        let [_, .., last] = lines else {
            return html;
        };
        let output = lines
            .iter()
            .filter(|line| line.kind == RowKind::Output)
            .count();
        let counts = [(output, "output line"), (lines.len() - output, "event")];
        let counts = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, noun)| plural(count, noun));
        format!(
            "<details><summary><time></time>{}<b></b><span>{}</span></summary>\n{html}</details>\n",
            self.lanes_of(last, None),
            Vec::from_iter(counts).join(", ")
        )
    }

    /// Returns the HTML for one line: its time, the nodes' states, a label and the text. Its
    /// `data-` attributes name the node and any cpg message, so that the page's script can find the
    /// line.
    fn line(&self, line: &PageLine) -> String {
        let class = match line.kind {
            _ if line.step.is_some() => "step",
            RowKind::Error | RowKind::Crash => "failure",
            RowKind::NamedOutput => "named",
            RowKind::Output => "output",
            RowKind::Cluster | RowKind::Process => "change",
            _ if !line.is_routine => "notable",
            _ => "routine",
        };
        let node = line.node.map_or_default(|node| node.to_string());
        let label = match (line.step, line.node) {
            (Some(number), _) => format!("step {number}"),
            (None, Some(node)) => format!("node {node}"),
            (None, None) => String::new(),
        };
        let attribute = match (line.message, line.step) {
            (Some((Direction::Sends, id)), _) => format!(" data-sends=\"{id}\""),
            (Some((Direction::Receives, id)), _) => format!(" data-receives=\"{id}\""),
            (None, Some(number)) => format!(" id=\"step-{number}\""),
            (None, None) => String::new(),
        };
        let colon = if line.program.is_empty() { "" } else { ": " };
        format!(
            "<div class=\"line {class}\" data-node=\"{node}\"{attribute}><time>{:.6}</time>{}<b>{label}</b><span>{}{colon}{}</span></div>\n",
            line.at.as_secs_f64(),
            self.lanes_of(line, line.node),
            escape(&line.program),
            escape(&line.text)
        )
    }

    /// Returns the lanes: colored stripes that show each node's state at a line. The lane of the
    /// node `marked` gets a dot.
    fn lanes_of(&self, line: &PageLine, marked: Option<u32>) -> String {
        let lane = |node: &u32| {
            let state = line.states.iter().find(|(other, _)| other == node);
            let mark = if marked == Some(*node) { " own" } else { "" };
            let state = state.map_or(NodeState::Down, |(_, state)| *state);
            format!("<i class=\"{}{mark}\"></i>", state.css_class())
        };
        self.lanes.keys().map(lane).collect()
    }
}
