//! Extracts the *gist* of a failure: the words of its message that do not change from run to run.

const GIST_WORDS: usize = 12;

/// Reduces the output of a failure to the words that are the same in every run. It mostly takes the
/// first line, in which words with digits become `#`.
pub(crate) fn gist(text: &str) -> String {
    let has_digit = |word: &str| word.contains(|letter: char| letter.is_ascii_digit());
    let first_line = text
        .lines()
        .find(|line| !line.split_whitespace().all(has_digit));
    let words = python_message(text)
        .or(first_line)
        .unwrap_or_default()
        .split_whitespace();
    let mut words = Vec::from_iter(words.map(|word| if has_digit(word) { "#" } else { word }));
    words.dedup();
    words[..words.len().min(GIST_WORDS)].join(" ")
}

/// Extracts the message from a Python traceback. A bare `AssertionError` says nothing, so the
/// failed statement is returned in its place.
fn python_message(text: &str) -> Option<&str> {
    let (_, last_frame) = text.rsplit_once("\n  File \"")?;
    // The exception's message begins with the first line that is not indented, and may have several
    // lines.
    let mut rests = last_frame
        .match_indices('\n')
        .map(|(at, _)| &last_frame[at + 1..]);
    match rests.find(|rest| !rest.starts_with(' '))?.trim_end() {
        "AssertionError" => last_frame.lines().nth(1),
        message => Some(message),
    }
}
