//! Says what a text is that people paste or save in place of the bare corosync.conf.

use crate::error::ConfigError;

const NEEDED: &str =
    "expected the file /etc/corosync/corosync.conf, on Proxmox /etc/pve/corosync.conf";

/// Lines by which the output of a tool is known. pvecm prints that of corosync-quorumtool below its own.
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

/// Rewords the errors that follow from the kind of the text. The output of a tool gets only one.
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
        if let Some(what) = wrapping(line) {
            error.reason = format!("this line is {what}, and no part of corosync.conf; remove it");
        } else if has_remark(line) {
            error.reason += "; a comment needs a line of its own that begins with #";
        }
    };
    reword(&mut error);
    error.others.iter_mut().for_each(reword);
    error
}

fn tool_of(line: &str) -> Option<&'static str> {
    // totem.token (u32) = 3000
    let mut words = line.split(' ');
    if let (Some(key), Some(kind), Some("=")) = (words.next(), words.next(), words.next()) {
        if key.contains('.')
            && !key.contains([':', '#'])
            && kind.starts_with('(')
            && kind.ends_with(')')
        {
            return Some("corosync-cmapctl");
        }
    }
    let heading = HEADINGS
        .iter()
        .find(|(heading, _)| line.starts_with(heading));
    heading.map(|(_, tool)| *tool)
}

/// What a line is that a terminal or a forum has put around the file.
fn wrapping(line: &str) -> Option<&'static str> {
    let lower = line.to_lowercase();
    // root@n1:~# cat, [root@n1 ~]$ cat, n1:~ # cat, $ cat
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

/// Whether something follows the content of a line that other formats take for a comment.
pub(super) fn has_remark(line: &str) -> bool {
    let marks = ["#", " //", "\t//", " ;", " <-", " /*"];
    !line.starts_with('#')
        && (line.starts_with("//") || marks.iter().any(|mark| line.contains(mark)))
}
