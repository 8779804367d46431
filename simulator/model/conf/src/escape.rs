//! Escapes control characters in untrusted text, such as a program's output or a line of a file, so
//! that printing the text cannot manipulate the user's terminal.

use std::borrow::Cow;
use std::ffi::OsStr;

/// Replaces each character that a terminal would act on by its JSON escape, such as `\u001b`. These
/// are the C0 controls except tab, DEL, the C1 controls, line separators and bidirectional
/// formatting. Escaping a line of JSON does not change its value.
#[must_use]
pub fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(is_escaped) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_escaped(c) {
            escaped += &format!("\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

/// Quotes a word for a shell command that must fit on one line. Unprintable bytes get the notation
/// `$'\xNN'`.
#[must_use]
pub fn shell_word(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    match word.to_str().map(shlex::try_quote) {
        Some(Ok(text)) if !text.contains(|c| c == '\t' || is_escaped(c)) => text.into_owned(),
        _ => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}

fn is_escaped(c: char) -> bool {
    let bidirectional = matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}')
        || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    // U+FFFE and U+FFFF are not characters, and XML forbids them as it forbids C0 controls.
    let others = matches!(c, '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}');
    (c.is_control() && c != '\t') || bidirectional || others
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_control_and_bidi_characters_become_visible() {
        let text = "a\u{1b}[31m\u{9b}2J\u{7f}\n\u{202e}\u{2066}é\tx";
        let escaped = "a\\u001b[31m\\u009b2J\\u007f\\u000a\\u202e\\u2066é\tx";
        assert_eq!(escape(text), escaped);
        assert_eq!(escape(escaped), escaped);
    }

    #[test]
    fn escape_json_keeps_its_value() {
        let text = "\u{1b}\u{9b}\u{7f}\u{202e}\u{2028}\u{ffff}\\";
        let json = serde_json::to_string(text).unwrap();
        assert_eq!(
            serde_json::from_str::<String>(&escape(&json)).unwrap(),
            text
        );
    }
}
