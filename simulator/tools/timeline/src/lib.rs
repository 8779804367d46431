//! Shows an event log to people: as a timeline in a terminal, in SVG or in HTML, and as the lines that lead to a failure.
//!
//! Internal to Quorate: any release may change its interface.
#![forbid(unsafe_code)]

mod program_activity;
mod builder;
mod named_lines;
mod excerpt;
pub mod html;
mod timeline;
mod novelty;
pub mod svg;
mod synopsis;
pub mod terminal;
#[cfg(test)]
mod tests;
pub mod text;
mod event_text;
mod xml;

pub use builder::{Builder, TooLarge};
pub use excerpt::FailureExcerpt;
pub use timeline::Timeline;
pub use synopsis::{ListedStep, Synopsis};
pub use xml::escape_xml;
