//! The timeline as a page for a browser. It is one file, and loads nothing.
//!
//! Unlike the other forms, the page has a line for each event. Routine lines are folded, but stay in the document as text.
//! Its script only adds the filters, the jump to the failure, and the lines from a cpg message to its deliveries.

mod draw;
mod find_summary;
mod page;
mod cpg_messages;
mod votequorum_text;

use crate::xml::escape_xml;

pub use find_summary::{Lead, block, synopsis};
pub use page::Page;

/// A whole document with this HTML as its body, in the style that all pages share.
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
