//! The types of errors in corosync.conf.
//!
//! The checks work on cmap keys and know nothing of lines. They return a [`Rejection`], which names
//! the key at fault. Once that key has been located in the file, the rejection becomes a
//! [`ConfigError`] for the user.

use thiserror::Error;

use crate::error_messages::{Problem, fill};
use crate::source_span::SourceSpan;

/// An error in a corosync.conf. `Display` prints one line, and [`render`](Self::render) also shows
/// the file's line.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{}{reason} (corosync: \"{corosync}\")", .place.as_ref().map_or_default(|place| format!("{place}: ")))]
pub struct ConfigError {
    /// The place of the key or section to correct, or `None` if the configuration was not read from
    /// a file.
    pub place: Option<Box<SourceSpan>>,
    /// Quorate's explanation of what is wrong and how to correct it.
    pub reason: String,
    /// The message that corosync 3.1.7 prints for this error.
    pub corosync: String,
    /// The template of corosync's message, with `{0}`, `{1}`, … in place of values. It identifies
    /// the kind of error.
    pub rule: &'static str,
    /// The file's further errors. corosync would report each only after the previous error is
    /// corrected.
    pub others: Vec<ConfigError>,
    passes_test: bool,
}

impl ConfigError {
    /// Returns corosync's message for every kind of error, which are the possible values of the
    /// field `rule`.
    pub fn rules() -> impl Iterator<Item = &'static str> {
        Problem::all().map(Problem::message)
    }

    /// Combines errors into one: the first error, with the remaining errors in its field `others`.
    /// Returns `None` for an empty list.
    pub(super) fn join(errors: Vec<ConfigError>) -> Option<Self> {
        let mut errors = errors.into_iter();
        let first = errors.next()?;
        let others = errors.collect();
        Some(ConfigError { others, ..first })
    }

    pub(super) fn line(&self) -> Option<usize> {
        self.place.as_ref().map(|place| place.line)
    }

    /// Returns whether `corosync -t` overlooks this error, although the daemon does not start with
    /// it.
    #[must_use]
    pub fn passes_test(&self) -> bool {
        self.passes_test
    }

    /// Formats the error on several lines: the reason, the file's line with carets below the
    /// mistake, and corosync's own message.
    #[must_use]
    pub fn render(&self) -> String {
        let Some(place) = &self.place else {
            return self.to_string();
        };
        let gutter = " ".repeat(place.line.to_string().len());
        let rendered = place.render(&self.reason);
        format!("{rendered}\n{gutter} = corosync: {}", self.corosync)
    }
}

/// The reason why a cmap key cannot be set: its name is invalid, or corosync rejects the value.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum KeyError {
    #[error("{0}: invalid length; a full key has 3 to 255 bytes")]
    Length(String),
    #[error("{0}: invalid character; expected letters, digits or . _ - / :")]
    Character(String),
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// An error that names the cmap key at fault, but not yet a place in a file.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{}", self.reason())]
pub struct Rejection {
    pub(super) problem: Problem,
    /// The texts for the placeholders `{0}`, `{1}`, … in the messages of `problem`.
    values: Vec<String>,
    /// The cmap name of the key or section to correct. It is empty until [`Self::at`] sets it.
    pub(super) key: String,
    /// Further errors that were found in the same configuration.
    others: Vec<Rejection>,
}

impl Rejection {
    pub(super) fn new(problem: Problem, values: impl IntoIterator<Item = String>) -> Self {
        Rejection {
            problem,
            values: values.into_iter().collect(),
            key: String::new(),
            others: Vec::new(),
        }
    }

    /// Combines rejections into one: the first rejection, with the remaining rejections in its
    /// field `others`. Returns `None` for an empty list.
    pub(super) fn join(rejections: Vec<Rejection>) -> Option<Self> {
        let mut rejections = rejections.into_iter();
        let first = rejections.next()?;
        let others = rejections.collect();
        Some(Rejection { others, ..first })
    }

    /// Returns this rejection and its `others` as a flat list, which undoes `join`.
    pub(super) fn all(&self) -> Vec<Rejection> {
        let first = Rejection {
            others: Vec::new(),
            ..self.clone()
        };
        [vec![first], self.others.clone()].concat()
    }

    /// Sets the key or section to correct, from which the line in corosync.conf is found later.
    pub(super) fn at(mut self, key: impl Into<String>) -> Self {
        self.key = key.into();
        self
    }

    pub(super) fn reason(&self) -> String {
        self.problem.reason(&self.values)
    }

    pub(super) fn into_error(self, place: Option<SourceSpan>) -> ConfigError {
        ConfigError {
            place: place.map(Box::new),
            reason: self.reason(),
            corosync: fill(self.problem.message(), &self.values),
            rule: self.problem.message(),
            others: Vec::new(),
            passes_test: self.problem.passes_test(),
        }
    }
}
