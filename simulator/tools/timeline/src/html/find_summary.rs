//! Writes the summary of a find as HTML: its steps, the last output of its programs, and its
//! failure.

use crate::synopsis::Synopsis;
use crate::xml::escape_xml as escape;

/// The introduction above the timeline on the page of a find.
#[derive(Clone, Copy, Debug)]
pub struct Lead<'a> {
    /// The find's steps, which are also marked in the timeline, and the programs' last output.
    pub synopsis: &'a Synopsis,
    /// The text that explains the failure, such as the output of a property's command.
    pub cause: &'a str,
    /// The shell command that replays the find.
    pub replay: &'a str,
    /// The relative URL of the page that lists all finds.
    pub overview: &'a str,
}

impl Lead<'_> {
    pub(super) fn to_html(self) -> String {
        format!(
            "<article>\n{}<h3>Replay</h3>\n{}<p><a href=\"{}\">Back to all finds</a></p>\n</article>\n",
            synopsis(self.synopsis, self.cause, true),
            block(self.replay),
            escape(self.overview)
        )
    }
}

/// Returns HTML with the steps of a find, the last output of its programs, and the `cause` of the
/// failure. If the page has a timeline, each step that has run links to its line there.
#[must_use]
pub fn synopsis(synopsis: &Synopsis, cause: &str, has_timeline: bool) -> String {
    let mut html = String::new();
    for delay in &synopsis.delays {
        html += &format!("<p class=\"notable\">{}</p>\n", escape(delay));
    }
    html += "<h3>Steps</h3>\n";
    if synopsis.steps.is_empty() {
        html += "<p>The failure needs no step.</p>\n";
    } else {
        html += "<ol>\n";
        for (number, step) in (1..).zip(&synopsis.steps) {
            let text = escape(&step.text);
            if has_timeline && step.at.is_some() {
                html += &format!("<li><a href=\"#step-{number}\">{text}</a></li>\n");
            } else {
                html += &format!("<li>{text}</li>\n");
            }
        }
        html += "</ol>\n";
    }
    for (title, text) in [("Last words", &*synopsis.last_words), ("Failure", cause)] {
        if !text.is_empty() {
            html += &format!("<h3>{title}</h3>\n{}", block(text));
        }
    }
    html
}

/// Returns text as an escaped `<pre>` element, or an empty string if the text is empty.
#[must_use]
pub fn block(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("<pre>{}</pre>\n", escape(text.trim_end()))
    }
}
