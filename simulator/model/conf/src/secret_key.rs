//! Removes the cluster's secret key from the text of a corosync.conf.
//!
//! The parser reads only the masked text, so no error, advice, cmap key or generated file can
//! contain the key. Errors quote just the lines that are wrong, so this module must also recognize
//! a key whose line is misspelt, malformed, wrapped or commented out.

use std::hash::Hasher as _;

use fnv::FnvHasher;

/// The prefix of the text that replaces a secret key. It marks a key as already replaced.
const PLACEHOLDER: &[u8] = b"placeholder-";

/// The length in bytes of the shortest key that corosync accepts.
const SHORTEST_KEY: usize = 127;

/// Returns a copy of a corosync.conf in which a placeholder stands for the value of `totem.key`.
///
/// corosync treats the copy as it treats the original: a placeholder has the length of its key, and
/// different keys get different placeholders. An existing placeholder stays as it is, so that it
/// still equals the placeholder for the same key in another file.
#[must_use]
pub fn without_secret_key(file: &[u8]) -> Vec<u8> {
    let mut file = file.to_vec();
    let mut depth = 0_usize;
    let mut is_in_totem = false;
    let mut follows_key = false;
    for line in file.split_mut(|byte| *byte == b'\n') {
        let is_comment = line.trim_ascii_start().starts_with(b"#");
        let range = skip(line, 0, |byte| b"# \t".contains(byte))..line.trim_ascii_end().len();
        let Some(text @ [_, ..]) = line.get_mut(range) else {
            continue;
        };
        let name_end = skip(text, 0, |byte| !b":= \t{".contains(byte));
        let value = skip(text, name_end, |byte| b":= \t".contains(byte));
        let path = String::from_utf8_lossy(&text[..name_end]).to_lowercase();
        if depth == 0 {
            let path = path.trim_start_matches(|c: char| !c.is_alphabetic());
            is_in_totem = path.split('.').next() == Some("totem");
        }
        let name = path.rsplit('.').next().unwrap_or_default();
        let is_prose = is_comment && !text[name_end..value].contains(&b':');
        let is_key = name.len() < 5 && strsim::osa_distance(name, "key") <= 1 && !is_prose;
        let start = if follows_key && !text.iter().any(|byte| b":{} ".contains(byte)) {
            // The key is wrapped.
            Some(0)
        } else if is_key && (is_in_totem || text.len() - value >= SHORTEST_KEY) {
            Some(value)
        } else if name == "keyfile" && text[value..].starts_with(b"/") {
            long_word(text, skip(text, value, |byte| !byte.is_ascii_whitespace()))
        } else if is_in_totem || depth == 0 {
            long_word(text, if name_end < SHORTEST_KEY { value } else { 0 })
        } else {
            None
        };
        match text {
            [.., b'{'] if !is_comment => depth += 1,
            [b'}'] if !is_comment => depth = depth.saturating_sub(1),
            _ => {}
        }
        follows_key = start.is_some();
        if let Some(start) = start {
            replace(&mut text[start..]);
        }
    }
    file
}

fn skip(text: &[u8], from: usize, is_skipped: fn(&u8) -> bool) -> usize {
    let skipped = text[from..].iter().take_while(|byte| is_skipped(byte));
    from + skipped.count()
}

/// Returns the offset of the first word after `from` that is long enough to be a key.
fn long_word(text: &[u8], mut from: usize) -> Option<usize> {
    for word in text[from..].split(u8::is_ascii_whitespace) {
        if word.len() >= SHORTEST_KEY {
            return Some(from);
        }
        from += word.len() + 1;
    }
    None
}

/// Overwrites a secret key with [`PLACEHOLDER`], followed by the repeated digits of the key's hash.
/// Keeps the bytes by which corosync tells the kinds of lines apart.
fn replace(key: &mut [u8]) {
    // This is FNV-1a, which stays the same in every release. Its 64 bits cannot give away a key of
    // the 127 bytes that corosync requires.
    let mut hash = FnvHasher::default();
    hash.write(key);
    let digits = format!("{:016x}", hash.finish());
    let is_replaced = |byte: &u8| !b"{:\0".contains(byte);
    let start = key.iter().filter(|byte| is_replaced(byte));
    if start.take(PLACEHOLDER.len()).eq(PLACEHOLDER) {
        return;
    }
    let placeholder = PLACEHOLDER.iter().chain(digits.as_bytes().iter().cycle());
    let replaced = key.iter_mut().filter(|byte| is_replaced(byte));
    replaced.zip(placeholder).for_each(|(old, new)| *old = *new);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholder_keeps_length_and_difference() {
        let file = |word: &str| {
            let key = word.repeat(30);
            format!(
                "totem {{\r\n\tkey : {key} \r\n# key: {key}\nkeyfile: /etc/key\n}}\ntotem.key:{key}"
            )
        };
        let [one, other] =
            ["secret", "hid:en"].map(|word| without_secret_key(file(word).as_bytes()));
        let text = String::from_utf8_lossy(&one);
        assert!(
            !text.contains("secret") && text.contains("keyfile: /etc/key\n"),
            "{text}"
        );
        assert_eq!(one.len(), file("secret").len());
        assert_ne!(one, other);
        assert_eq!(without_secret_key(&one), one);
        assert_eq!(without_secret_key(&other), other);
    }

    #[test]
    fn other_settings_and_comments_stay() {
        let [rule, text, long] = [("#", 130), ("x", 100), ("x", 130)].map(|(c, n)| c.repeat(n));
        let file = format!(
            "{rule}\ntotem {{\n{rule}\n# key rotation is due\nkeyfile: /{long}\nmonkey: 12\n\
             my_url: {text}\n}}\nquorum {{\nexec_check_key: /bin/test {long}\n}}\n\
             totem_app {{\nkey: blue\npublic_key: {long}\n}}\n"
        );
        assert_eq!(without_secret_key(file.as_bytes()), file.as_bytes());
    }
}
