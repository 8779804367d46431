//! Draws an event log as a web page. The page is a single file, and loads nothing else.
//!
//! Unlike the timelines for the terminal and in SVG, the page has a line for each event. Routine
//! lines are folded, but stay in the document as text. The page's script only adds the filters, the
//! jump to the failure, and the curves from a cpg message to its deliveries.
//!
//! `page` turns the records into lines, and `draw` writes those lines as HTML. Three modules help:
//!
//! * `cpg_messages` matches each cpg message with its deliveries.
//! * `votequorum_text` turns the log's short forms of votequorum's events into words.
//! * `find_summary` writes the introduction for a find.

mod cpg_messages;
mod draw;
mod find_summary;
mod page;
mod votequorum_text;

use crate::xml::escape_xml;

pub use find_summary::{Lead, block, synopsis};
pub use page::Page;

/// Returns a complete HTML document with the style sheet that all of Quorate's pages share. `title`
/// is plain text, and `body` must be HTML.
#[must_use]
pub fn document(title: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{}</title>\n<style>\n{}</style>\n{body}</html>\n",
        escape_xml(title),
        include_str!("page.css")
    )
}
