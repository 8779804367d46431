//! Shows an event log to people: as a timeline in a terminal, in SVG or in HTML, and as the lines that lead to a failure.
//!
//! Internal to Quorate: any release may change its interface.
#![forbid(unsafe_code)]

mod activity;
mod build;
mod clues;
mod excerpt;
pub mod html;
mod model;
mod news;
pub mod svg;
mod synopsis;
pub mod terminal;
#[cfg(test)]
mod tests;
pub mod text;
mod words;
mod xml;

pub use build::{Builder, TooLarge};
pub use excerpt::FailureExcerpt;
pub use model::Timeline;
pub use synopsis::{ListedStep, Synopsis};
pub use xml::escape_xml;
