//! Escapes text for HTML and SVG.

use quorate_conf::escape;

/// Escapes the text of an XML attribute or element. Line breaks and tabs become character
/// references, and [`escape`] makes all other control characters visible.
#[must_use]
pub fn escape_xml(text: &str) -> String {
    let lines = text.split('\n').map(|line| {
        let line = escape(line).replace('&', "&amp;").replace('"', "&quot;");
        line.replace('<', "&lt;").replace('>', "&gt;")
    });
    lines
        .collect::<Vec<_>>()
        .join("&#10;")
        .replace('\t', "&#9;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_xml_replaces_forbidden_characters() {
        let escaped = escape_xml("<a> & \"b\"\n\t\u{1}\u{ffff}");
        assert_eq!(
            escaped,
            "&lt;a&gt; &amp; &quot;b&quot;&#10;&#9;\\u0001\\uffff"
        );
    }
}
