//! Extracts the *signature* of a failure: the words of its message that stay the same in every run.
//!
//! Messages contain process ids, times and node ids, so two runs that show the same bug seldom
//! print the same text. Words with digits are therefore masked before messages are compared:
//!
//! ```text
//! message:    node 2 lost lock 17 at 3.25s (pid=4711)
//! signature:  node # lost lock # at #
//! ```
//!
//! `find.json` stores the signature under the key `gist`.

const MAX_WORDS: usize = 12;

fn has_digit(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns the part of a failure's output that says what is wrong: the message of a Python
/// traceback, or else the first line that has a word without digits.
pub(crate) fn message(text: &str) -> &str {
    let first_line = text
        .lines()
        .find(|line| !line.split_whitespace().all(has_digit));
    python_message(text).or(first_line).unwrap_or_default()
}

/// Returns the signature of the [`message`] in `text`. Words with digits become `#`, and equal
/// neighbouring words count once.
pub(crate) fn signature(text: &str) -> String {
    let words = message(text).split_whitespace();
    let mut words = Vec::from_iter(words.map(|word| if has_digit(word) { "#" } else { word }));
    words.dedup();
    words[..words.len().min(MAX_WORDS)].join(" ")
}

/// Extracts the message from a Python traceback. A bare `AssertionError` says nothing, so the
/// failed statement is returned in its place.
fn python_message(text: &str) -> Option<&str> {
    // A traceback ends like this, and `last_frame` begins after the last opening quote of a file
    // name:
    //
    // ```text
    //   File "check.py", line 7, in <module>
    //     assert len(leaders) == 1
    // AssertionError
    // ```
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
