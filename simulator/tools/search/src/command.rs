//! Tells which program or script a command starts, and recognizes a command whose script has moved.
//!
//! A find contains the commands with which it once ran. If the script of such a *stored* command is
//! gone, a *present* command, from the current command line, may say where it is now.

use std::path::Path;

use quorate_spawn::environment::find_program;

/// Programs and shell keywords that may precede the real program of a command, as `env` and
/// `timeout` do.
const WRAPPERS: [&str; 15] = [
    "!", "{", "bash", "dash", "do", "env", "exec", "if", "nice", "sh", "stdbuf", "timeout",
    "until", "valgrind", "while",
];

/// Interpreters whose first argument is either a script or the text of a program.
const INTERPRETERS: [&str; 6] = ["awk", "gawk", "node", "perl", "python", "ruby"];

const SCRIPT_EXTENSIONS: [&str; 6] = ["awk", "js", "pl", "py", "rb", "sh"];

/// Returns whether a file name is that of a wrapper or an interpreter, and so does not identify the
/// command's program.
pub(crate) fn is_wrapper(name: &str) -> bool {
    WRAPPERS.contains(&name) || is_interpreter(name)
}

/// Returns whether a file name is that of a script interpreter, with any version, as in
/// `python3.12`.
fn is_interpreter(name: &str) -> bool {
    INTERPRETERS.contains(&name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.'))
}

fn file_name(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

fn is_script(word: &str) -> bool {
    word.rsplit_once('.')
        .is_some_and(|(_, end)| SCRIPT_EXTENSIONS.contains(&end))
}

/// Splits a shell command into words, roughly: quotes and operators separate words as spaces do.
fn words(command: &str) -> Vec<&str> {
    let parts = command.split(|it: char| it.is_whitespace() || "'\";&|()".contains(it));
    parts.filter(|word| !word.is_empty()).collect()
}

/// Returns the path of the program or script that a command starts, if that is evident. Wrappers,
/// their options, and everything before the last `exec` are skipped.
fn subject(command: &str) -> Option<&str> {
    let words = words(command);
    let start = words.iter().rposition(|word| *word == "exec").unwrap_or(0);
    let mut words = words[start..].iter().copied();
    while let Some(word) = words.next() {
        let is_argument =
            word.starts_with(|it: char| it == '-' || it.is_ascii_digit()) || word.contains('=');
        match file_name(word) {
            // Skip the directory too.
            "cd" => _ = words.next(),
            name if is_interpreter(name) => return words.find(|word| is_script(word)),
            name if is_wrapper(name) || is_argument => {}
            _ => return Some(word),
        }
    }
    None
}

/// Returns the file name of the program or script that a command starts.
pub(crate) fn name(command: &str) -> Option<&str> {
    subject(command).map(file_name)
}

/// Returns the module that a command such as `python3 -um app` starts.
pub(crate) fn module(command: &str) -> Option<&str> {
    let mut words = words(command).into_iter();
    words.find(|word| file_name(word).starts_with("python"))?;
    let is_option = |word: &str| word.starts_with('-') && word.ends_with('m');
    words.skip_while(|word| !is_option(word)).nth(1)
}

/// Returns the file name of the real program in a `command` that begins with `wrapper`: `server`
/// for `env A=1 ./server`. Returns `None` if `wrapper` is an ordinary program, or if the command is
/// a shell script of several commands without `exec`.
pub(crate) fn wrapped_by<'a>(wrapper: &str, command: &'a str) -> Option<&'a str> {
    let is_evident = words(command).contains(&"exec") || !command.contains([';', '&', '|', '\n']);
    if is_wrapper(file_name(wrapper)) && is_evident {
        name(command)
    } else {
        None
    }
}

/// Returns whether two commands have the same words, apart from the directories in paths.
fn differ_only_in_paths(one: &str, other: &str) -> bool {
    words(one)
        .into_iter()
        .map(file_name)
        .eq(words(other).into_iter().map(file_name))
}

/// Returns that one of the `present` commands which stands for `old`, one of the `stored` commands of
/// properties or checks: the same command, or else the same words with another directory if a script
/// is gone. Among scripts of one name, the directories must leave no doubt.
pub(crate) fn counterpart<'a>(
    old: &str,
    stored: &[&str],
    present: &[&'a str],
    directory: Option<&Path>,
) -> Option<&'a str> {
    if let Some(same) = present.iter().find(|new| **new == old) {
        return Some(same);
    }
    let is_gone_script = |word: &str| {
        (is_script(word) || subject(old) == Some(word)) && is_missing(old, word, directory)
    };
    let has_moved = |new: &str| {
        let mut pairs = words(old).into_iter().zip(words(new));
        pairs.any(|(before, after)| before != after && is_gone_script(before))
    };
    present.iter().copied().find(|new| {
        has_moved(new) && closest(old, present) == Some(new) && closest(new, stored) == Some(old)
    })
}

/// Returns the only one of `others` that has the words of `command`, and the most of its directories.
fn closest<'a>(command: &str, others: &[&'a str]) -> Option<&'a str> {
    let likeness = |other: &str| -> usize {
        let common = |(one, other): (&str, &str)| {
            let parts = one.rsplit('/').zip(other.rsplit('/'));
            parts.take_while(|(one, other)| one == other).count()
        };
        words(command)
            .into_iter()
            .zip(words(other))
            .map(common)
            .sum()
    };
    let alike = || {
        others
            .iter()
            .copied()
            .filter(|it| differ_only_in_paths(command, it))
    };
    let best = alike().max_by_key(|it| likeness(it))?;
    alike()
        .all(|it| it == best || likeness(it) < likeness(best))
        .then_some(best)
}

/// Returns whether the script or program of a stored command has been deleted or moved.
pub(crate) fn is_gone(command: &str, directory: Option<&Path>) -> bool {
    subject(command).is_some_and(|file| is_missing(command, file, directory))
}

/// Returns whether `file`, a word of `command`, exists neither in the working directory, nor in
/// `directory`, nor in `PATH`. In case of doubt, the answer is false.
fn is_missing(command: &str, file: &str, directory: Option<&Path>) -> bool {
    // After an expansion or a `cd`, only the shell knows which file the command means.
    let before = command.split(file).next().unwrap_or_default();
    let is_plain = !file.contains(['$', '~', '*', '<', '>'])
        && !before.contains('$')
        && !words(before).contains(&"cd");
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let exists = Path::new(file).exists()
        || directory.is_some_and(|it| it.join(file).exists())
        || (!file.contains('/') && find_program(file.as_ref(), &search_path).is_ok());
    is_plain && (file.contains('/') || is_script(file)) && !exists
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_that_of_started_file() {
        for (command, expected) in [
            ("sh /old/rule.sh", Some("rule.sh")),
            ("cd t && python3.11 -u rule.py", Some("rule.py")),
            ("env A=1 ./rule.py --strict", Some("rule.py")),
            ("mkdir x; exec timeout 5 ./a", Some("a")),
            ("awk '/a/' log", None),
        ] {
            assert_eq!(name(command), expected, "{command}");
        }
    }

    #[test]
    fn only_same_words_replace_command_whose_script_is_gone() {
        for (stored, present, expected) in [
            ("sh /old/rule.sh safe", "sh checks/rule.sh safe", true),
            ("cat log | old/rule.sh", "cat log | new/rule.sh", true),
            ("sh /old/rule.sh safe", "sh checks/rule.sh alive", false),
            ("sh /old/rule.sh", "sh other.sh", false),
            ("./Cargo.toml", "new/Cargo.toml", false),
            ("test -e old/fixed", "test -e new/fixed", false),
            ("sh rule.sh one/log", "sh rule.sh two/log", false),
        ] {
            let found = counterpart(stored, &[stored], &[present], None);
            assert_eq!(found.is_some(), expected, "{stored}, {present}");
        }
    }

    #[test]
    fn scripts_of_one_name_are_told_apart_by_their_directories() {
        let stored = ["sh a/rule.sh", "sh b/rule.sh"];
        for (present, expected) in [
            (&["sh a/rule.sh"][..], None),
            (&["sh new/rule.sh"], None),
            (&["sh new/a/rule.sh"], None),
            (&["sh a/rule.sh", "sh x/b/rule.sh"], Some("sh x/b/rule.sh")),
        ] {
            assert_eq!(counterpart(stored[1], &stored, present, None), expected);
        }
    }

    #[test]
    fn only_evidently_missing_file_is_gone() {
        for (command, expected) in [
            ("sh missing.sh", true),
            ("./missing --check", true),
            ("./Cargo.toml", false),
            ("test -e ./missing", false),
            ("\"$HOME\"/missing", false),
            ("cd tests && ./missing", false),
            ("awk '/missing/' log", false),
            ("exec >/dev/null; true", false),
        ] {
            assert_eq!(is_gone(command, None), expected, "{command}");
        }
    }
}
