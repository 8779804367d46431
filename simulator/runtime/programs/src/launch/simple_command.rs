//! Recognizes shell commands that only start a program, so that they need no shell.
//!
//! A search runs each invariant thousands of times, and starting `sh` costs about as much as a
//! small program. make(1) has the same optimization, and some shells replace themselves with such a
//! program.
//!
//! ```text
//! ./check "$QUORATE_SHARED_DIR/log"    runs without a shell
//! ./check $HOME                        needs a shell: the variable is unquoted, and not Quorate's
//! test -e file                         needs a shell: the command is built in
//! ```

use std::ffi::{OsStr, OsString};

/// Only variables with this prefix are expanded without a shell, because a shell sets some others
/// itself.
const OWN_VARIABLES: &str = "QUORATE_";

/// The built-in commands of shells. Programs with the same names may behave differently, so these
/// need a shell.
const BUILT_IN: &str = "alias bg cd command echo false fc fg getopts hash jobs kill printf pwd read test time true type \
                        ulimit umask unalias wait";

/// Splits a shell command into a program and its arguments. `variable` looks up an environment
/// variable. Returns `None` if the command may need a shell.
pub(super) fn words<'a>(
    command: &str,
    variable: impl Fn(&str) -> Option<&'a OsStr>,
) -> Option<Vec<OsString>> {
    let mut words = Vec::new();
    let mut rest = command.trim_start_matches(' ');
    rest = rest.trim_prefix("exec ");
    while let Some(start) = rest.find(|c| c != ' ') {
        let (word, after) = word(&rest[start..], &variable)?;
        words.push(word);
        rest = after;
    }
    let program = words.first()?.to_str()?;
    // A shell could take such a word for an assignment, an option or a job.
    let is_special = program.contains('=') || program.starts_with(['-', '%']);
    (!is_special && BUILT_IN.split(' ').all(|name| name != program)).then_some(words)
}

/// Parses the first word of a shell command, and returns it with the remaining text. For example,
/// `a'b c' d` gives the word `ab c`. Returns `None` if the word needs a shell, as `*.log` does.
fn word<'t, 'a>(
    mut text: &'t str,
    variable: &impl Fn(&str) -> Option<&'a OsStr>,
) -> Option<(OsString, &'t str)> {
    let mut word = OsString::new();
    loop {
        // A word alternates between characters that mean nothing to a shell and quoted parts.
        let plain = text.find(|c: char| !c.is_ascii_alphanumeric() && !"_-./,:+=@%".contains(c));
        let (plain, rest) = text.split_at(plain.unwrap_or(text.len()));
        word.push(plain);
        let quote = match rest.chars().next() {
            None | Some(' ') => return Some((word, rest)),
            Some(quote @ ('\'' | '"')) => quote,
            Some(_) => return None,
        };
        let quoted;
        (quoted, text) = rest[1..].split_once(quote)?;
        match quote {
            '"' => word.push(expanded(quoted, variable)?),
            _ => word.push(quoted),
        }
    }
}

/// Expands the variables in a text between double quotes. Returns `None` if that needs a shell.
fn expanded<'a>(text: &str, variable: &impl Fn(&str) -> Option<&'a OsStr>) -> Option<OsString> {
    if text.contains(['\\', '`']) {
        return None;
    }
    let mut parts = text.split('$');
    let mut value = OsString::from(parts.next()?);
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, rest) = part.split_at(end.unwrap_or(part.len()));
        if !name.starts_with(OWN_VARIABLES) {
            return None;
        }
        value.push(variable(name)?);
        value.push(rest);
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_random::Rng;
    use std::process::Command;

    const VARIABLES: [(&str, &str); 3] =
        [("QUORATE_A", "a *  'b\""), ("QUORATE_E", ""), ("B", "b")];

    fn words_of(command: &str) -> Option<Vec<OsString>> {
        let value = |name: &str| VARIABLES.iter().find(|(known, _)| *known == name);
        words(command, |name| Some(OsStr::new(value(name)?.1)))
    }

    #[test]
    fn random_commands_have_the_shells_words() {
        let parts = [
            " ",
            " ",
            "x",
            "-y=1",
            "'",
            "'",
            "\"",
            "\"",
            "\"",
            "$QUORATE_A",
            "$QUORATE_E",
            "$QUORATE_UNSET",
            "$B",
            "$",
            "/",
            "\\",
            "*",
            "#",
            "~",
            ";",
            "\n",
            "é",
            "{",
            "!",
        ];
        let (mut rng, mut script, mut expected) = (Rng::new(1), String::new(), String::new());
        let mut expansions = 0;
        for _ in 0..20_000 {
            let length = 1 + rng.below(6_usize);
            let arguments: String = (0..length).map(|_| rng.pick(&parts)).collect();
            if let Some(words) = words_of(&format!("program {arguments}")) {
                script += &format!("printf '<%s>' program {arguments}\n");
                expected.extend(
                    words
                        .iter()
                        .map(|word| format!("<{}>", word.to_string_lossy())),
                );
                expansions += usize::from(words.iter().any(|word| word == VARIABLES[0].1));
            }
        }
        let mut shell = Command::new("sh");
        let output = shell
            .args(["-c", &script])
            .envs(VARIABLES)
            .output()
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
        assert!(expansions > 0);
    }

    #[test]
    fn exec_is_no_word() {
        assert_eq!(words_of(" exec  ./a \"$QUORATE_E\"").unwrap(), ["./a", ""]);
    }

    #[test]
    fn other_commands_need_the_shell() {
        for command in [
            "",
            "exec ",
            "exec -a b c",
            "A=1 b",
            "test -e a",
            "'echo' a",
            "a | b",
            "a > b",
            "a &",
            "a\nb",
            "a $QUORATE_A",
            "a \"$B\"",
            "a \"$(b)\"",
            "a 'b",
        ] {
            assert_eq!(words_of(command), None, "{command}");
        }
    }
}
