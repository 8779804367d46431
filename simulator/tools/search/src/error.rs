//! Defines why a search, or one of its runs, ends without a verdict.

#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// A signal such as Ctrl-C ends the search.
    #[error("interrupted")]
    Interrupted,
    /// The search has used up its time, or no longer needs the run's result. The user sees this
    /// error only when the time is used up.
    #[error("--duration is over, so the search leaves its finds as they are")]
    Cancelled,
    /// A program or property of the user cannot be executed, as the given message explains.
    #[error("{0}")]
    Usage(String),
    /// Quorate or the machine has failed, which says nothing about the programs.
    #[error(transparent)]
    Broken(#[from] anyhow::Error),
}
