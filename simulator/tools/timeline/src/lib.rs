//! Shows an event log to people: as a timeline in a terminal, in SVG or in HTML, and as an excerpt
//! of the lines that lead to a failure.
//!
//! A log can have millions of records, of which a reader needs a few dozen. Each form therefore
//! takes the records one at a time, and keeps a bounded part of them.
//!
//! | form | takes the records | is drawn by |
//! |---|---|---|
//! | a summary, with a row for each change | [`Builder`] | [`terminal::draw`], [`svg::draw`] |
//! | a web page, with a line for each event | [`html::Page`] | [`html::Page::draw`] |
//! | the lines before a failure | [`FailureExcerpt`] | [`FailureExcerpt::text`] |
//!
//! All forms use two heuristics to pick the interesting lines from the programs' output: `novelty`
//! finds lines of a new pattern, and `named_lines` finds the lines that a failed check refers to.
//!
//! Internal to Quorate: any release may change its interface.
#![forbid(unsafe_code)]

mod builder;
mod event_text;
mod excerpt;
pub mod html;
mod named_lines;
mod novelty;
mod program_activity;
pub mod svg;
mod synopsis;
pub mod terminal;
#[cfg(test)]
mod tests;
pub mod text;
mod timeline;
mod xml;

pub use builder::{Builder, TooLarge};
pub use excerpt::FailureExcerpt;
pub use synopsis::{ListedStep, Synopsis};
pub use timeline::Timeline;
pub use xml::escape_xml;
