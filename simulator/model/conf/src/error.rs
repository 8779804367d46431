//! Errors in corosync.conf, with their places.

use thiserror::Error;

use crate::error_messages::{Problem, fill};
use crate::source_span::SourceSpan;

/// An invalid corosync.conf. `Display` is one line; [`render`](Self::render) adds the source line.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{}{reason} (corosync: \"{corosync}\")", .place.as_ref().map_or_else(String::new, |place| format!("{place}: ")))]
pub struct ConfigError {
    /// The key or section to correct; `None` for a configuration that was not read from a file.
    pub place: Option<Box<SourceSpan>>,
    /// What is wrong, and what would be right.
    pub reason: String,
    /// corosync 3.1.7's message.
    pub corosync: String,
    /// The message with `{0}`, `{1}`, … for its values.
    pub rule: &'static str,
    /// Further errors in the file, which corosync reports one by one as they are corrected.
    pub others: Vec<ConfigError>,
    passes_test: bool,
}

impl ConfigError {
    /// The rules of all errors that corosync reports.
    pub fn rules() -> impl Iterator<Item = &'static str> {
        Problem::all().map(Problem::says)
    }

    /// The first error with the others.
    pub(super) fn join(errors: Vec<ConfigError>) -> Option<Self> {
        let mut errors = errors.into_iter();
        let first = errors.next()?;
        let others = errors.collect();
        Some(ConfigError { others, ..first })
    }

    pub(super) fn line(&self) -> Option<usize> {
        self.place.as_ref().map(|place| place.line)
    }

    /// Whether `corosync -t` accepts the file although the daemon does not start with it.
    #[must_use]
    pub fn passes_test(&self) -> bool {
        self.passes_test
    }

    /// The error with the source line and a marker.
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

/// The reason for which a key cannot get a value.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum KeyError {
    #[error("{0}: invalid length; a full key has 3 to 255 bytes")]
    Length(String),
    #[error("{0}: invalid character; expected letters, digits or . _ - / :")]
    Character(String),
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// A value that corosync rejects, before its place in a file is known.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{}", self.reason())]
pub struct Rejection {
    pub(super) problem: Problem,
    values: Vec<String>,
    /// The key or section that it concerns.
    pub(super) key: String,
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

    /// The first error with the others.
    pub(super) fn join(rejections: Vec<Rejection>) -> Option<Self> {
        let mut rejections = rejections.into_iter();
        let first = rejections.next()?;
        let others = rejections.collect();
        Some(Rejection { others, ..first })
    }

    /// This error and the others.
    pub(super) fn all(&self) -> Vec<Rejection> {
        let first = Rejection {
            others: Vec::new(),
            ..self.clone()
        };
        [vec![first], self.others.clone()].concat()
    }

    /// Sets the key or section that it concerns.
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
            corosync: fill(self.problem.says(), &self.values),
            rule: self.problem.says(),
            others: Vec::new(),
            passes_test: self.problem.passes_test(),
        }
    }
}
