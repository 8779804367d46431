//! Removes the cluster's secret from a copy of corosync.conf that others will read.

use std::hash::Hasher as _;

use fnv::FnvHasher;

/// The prefix of the text that replaces a secret key. It marks a key as already replaced.
const PLACEHOLDER: &[u8] = b"placeholder-";

/// Returns a copy of a corosync.conf without the cluster's secret key, so that the copy can be
/// stored or shared. Each value of `totem.key` is replaced by a placeholder, even in a comment.
///
/// corosync treats the copy as it treats the original: a placeholder has the length of its key, and
/// different keys get different placeholders. An existing placeholder stays as it is, so that it
/// still equals the placeholder for the same key in another file.
#[must_use]
pub fn without_secret_key(file: &[u8]) -> Vec<u8> {
    let mut file = file.to_vec();
    for line in file.split_mut(|byte| *byte == b'\n') {
        let Some(colon) = line.iter().position(|byte| *byte == b':') else {
            continue;
        };
        let (name, value) = line.split_at_mut(colon);
        // Skip comment signs, because a key that is commented out is still a secret.
        let name = name.rsplit(|byte| *byte == b'#').next().unwrap_or_default();
        if matches!(name.trim_ascii(), b"key" | b"totem.key") {
            // `value` begins with the colon. Skip that and the blanks around the secret.
            let start = value.len() - value[1..].trim_ascii_start().len();
            let len = value[start..].trim_ascii_end().len();
            replace(&mut value[start..start + len]);
        }
    }
    file
}

/// Overwrites a secret key with [`PLACEHOLDER`], followed by the repeated digits of the key's hash.
fn replace(key: &mut [u8]) {
    if key.starts_with(PLACEHOLDER) {
        return;
    }
    // This is FNV-1a, which stays the same in every release. Its 64 bits cannot give away a key of
    // the 127 bytes that corosync requires.
    let mut hash = FnvHasher::default();
    hash.write(key);
    let digits = format!("{:016x}", hash.finish());
    let placeholder = PLACEHOLDER.iter().chain(digits.as_bytes().iter().cycle());
    key.iter_mut()
        .zip(placeholder)
        .for_each(|(old, new)| *old = *new);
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
            ["secret", "hidden"].map(|word| without_secret_key(file(word).as_bytes()));
        let text = String::from_utf8_lossy(&one);
        assert!(
            !text.contains("secret") && text.contains("keyfile: /etc/key\n"),
            "{text}"
        );
        assert_eq!(one.len(), file("secret").len());
        assert_ne!(one, other);
        assert_eq!(without_secret_key(&one), one);
    }
}
