//! Improves the errors for a text that is not a plain corosync.conf.
//!
//! People paste the output of `pvecm status` in place of the file, copy the file together with a
//! shell prompt or a forum's markup, or write a comment after a value. corosync reports only a
//! syntax error or an invalid value then. This module recognizes these mistakes, and names them in
//! the error.

use crate::error::ConfigError;

/// The end of the error message for a user who has supplied a tool's output in place of a
/// corosync.conf.
const NEEDED: &str =
    "expected the file /etc/corosync/corosync.conf, on Proxmox /etc/pve/corosync.conf";

/// The headings by which a tool's output is recognized, each with the tool that prints it. The
/// earliest heading in the text decides, because pvecm prints corosync-quorumtool's output below
/// its own.
const HEADINGS: [(&str, &str); 7] = [
    ("Cluster information", "pvecm status"),
    ("Quorum information", "corosync-quorumtool or pvecm status"),
    (
        "Votequorum information",
        "corosync-quorumtool or pvecm status",
    ),
    (
        "Membership information",
        "corosync-quorumtool or pvecm nodes",
    ),
    ("Cluster Summary:", "pcs status or crm_mon"),
    ("LINK ID ", "corosync-cfgtool"),
    ("Qdevice information", "corosync-qdevice-tool"),
];

/// Rewords the errors to say that the text contains a tool's output, a shell prompt, markup or a
/// trailing comment. For a tool's output, only the first error is kept.
pub(super) fn explain(mut error: ConfigError, text: &[u8]) -> ConfigError {
    let text = String::from_utf8_lossy(text);
    let lines = Vec::from_iter(text.lines().map(str::trim));
    let has_sections = lines.iter().any(|line| line.ends_with('{'));
    if let Some(tool) = lines.iter().find_map(|line| tool_of(line)) {
        error.reason = if has_sections {
            format!("the text has the output of {tool} in it; {NEEDED}, alone")
        } else {
            format!("this is the output of {tool}; {NEEDED}")
        };
        error.others.clear();
        return error;
    }
    let reword = |error: &mut ConfigError| {
        let Some(line) = error
            .line()
            .and_then(|number| lines.get(number.checked_sub(1)?))
        else {
            return;
        };
        if let Some(what) = describe_stray_line(line) {
            error.reason = format!("this line is {what}, and no part of corosync.conf; remove it");
        } else if has_trailing_comment(line) {
            error.reason += "; a comment needs a line of its own that begins with #";
        }
    };
    reword(&mut error);
    error.others.iter_mut().for_each(reword);
    error
}

/// Returns the name of the tool that prints a line like this.
fn tool_of(line: &str) -> Option<&'static str> {
    // corosync-cmapctl prints lines such as "totem.token (u32) = 3000".
    let mut words = line.split(' ');
    if let (Some(key), Some(kind), Some("=")) = (words.next(), words.next(), words.next())
        && key.contains('.')
        && !key.contains([':', '#'])
        && kind.starts_with('(')
        && kind.ends_with(')')
    {
        return Some("corosync-cmapctl");
    }
    let heading = HEADINGS
        .iter()
        .find(|(heading, _)| line.starts_with(heading));
    heading.map(|(_, tool)| *tool)
}

/// Describes a line that was copied along with the file from a terminal or a forum, for example as
/// "a shell prompt".
fn describe_stray_line(line: &str) -> Option<&'static str> {
    let lower = line.to_lowercase();
    // Prompts look like "root@n1:~# cat", "[root@n1 ~]$ cat", "n1:~ # cat" or "$ cat".
    let before = line.split_once(['#', '$', '%']).map(|(before, _)| before);
    let is_prompt = before.is_some_and(|before| {
        let first = before.split(' ').next().unwrap_or_default();
        before.is_empty()
            || first.contains('@')
            || first.contains(":~")
            || (first.contains(":/") && !line.contains(": "))
    });
    if line.starts_with("```") || line.starts_with("~~~") {
        Some("a Markdown fence")
    } else if ["[code", "[/code", "code:"]
        .iter()
        .any(|tag| lower.starts_with(tag))
    {
        Some("a forum's markup")
    } else {
        (is_prompt && !line.starts_with('#')).then_some("a shell prompt")
    }
}

/// Returns whether a line has something that other file formats treat as a comment, such as `# …`
/// after a value or `// …`. corosync knows only comments that begin a line with `#`.
pub(super) fn has_trailing_comment(line: &str) -> bool {
    let marks = ["#", " //", "\t//", " ;", " <-", " /*"];
    !line.starts_with('#')
        && (line.starts_with("//") || marks.iter().any(|mark| line.contains(mark)))
}
