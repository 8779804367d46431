//! The format of `recorded`: files with their verdicts, each as edits of `base.conf`.
//!
//! A file begins with a line `=== NAME: VERDICT`. Each following line is an edit `START..END|LINE|LINE`, which replaces that
//! range of the base's lines, counted from 0. Files need not be UTF-8, so lines are bytes.

const BASE: &[u8] = include_bytes!("base.conf");

/// A corosync.conf and corosync's verdict on it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Recorded {
    pub(crate) name: String,
    pub(crate) verdict: String,
    pub(crate) text: Vec<u8>,
}

fn lines(text: &[u8]) -> Vec<&[u8]> {
    let text = text.strip_suffix(b"\n").expect("a line break at the end");
    text.split(|byte| *byte == b'\n').collect()
}

pub(crate) fn read(recording: &[u8]) -> Vec<Recorded> {
    let lines = lines(recording);
    let files = lines.chunk_by(|_, next| !next.starts_with(b"=== "));
    let file = |lines: &[&[u8]]| {
        let heading = String::from_utf8_lossy(&lines[0][4..]);
        let (name, verdict) = heading.split_once(": ").expect("NAME: VERDICT");
        Recorded {
            name: name.to_owned(),
            verdict: verdict.to_owned(),
            text: edited(&lines[1..]),
        }
    };
    files.map(file).collect()
}

fn edited(edits: &[&[u8]]) -> Vec<u8> {
    let mut lines = lines(BASE);
    // The last edit is first, so that the other ranges stay valid.
    for edit in edits.iter().rev() {
        let mut fields = edit.split(|byte| *byte == b'|');
        let range = String::from_utf8_lossy(fields.next().unwrap_or_default());
        let (start, end) = range.split_once("..").expect("START..END");
        let [start, end] = [start, end].map(|text| text.parse::<usize>().expect("a line number"));
        lines.splice(start..end, fields);
    }
    lines.push(b"");
    lines.join(&b'\n')
}

pub(crate) fn write(files: &[Recorded]) -> Vec<u8> {
    let mut recording = Vec::new();
    for file in files {
        recording.extend(format!("=== {}: {}\n", file.name, file.verdict).bytes());
        recording.extend(edits(&lines(&file.text)));
    }
    assert!(read(&recording) == files, "a file contains '|'");
    recording
}

/// The edits that keep a longest common subsequence of the base and these lines.
fn edits(new: &[&[u8]]) -> Vec<u8> {
    let base = lines(BASE);
    // The length of that subsequence for `base[i..]` and `new[j..]`.
    let mut common = vec![vec![0; new.len() + 1]; base.len() + 1];
    for i in (0..base.len()).rev() {
        for j in (0..new.len()).rev() {
            let kept = common[i + 1][j + 1] + usize::from(base[i] == new[j]);
            common[i][j] = kept.max(common[i + 1][j]).max(common[i][j + 1]);
        }
    }
    let (mut edits, mut i, mut j) = (Vec::new(), 0, 0);
    while i <= base.len() {
        let (start, first) = (i, j);
        while base.get(i) != new.get(j) {
            if j == new.len() || (i < base.len() && common[i + 1][j] >= common[i][j + 1]) {
                i += 1;
            } else {
                j += 1;
            }
        }
        if (start, first) != (i, j) {
            let range = format!("{start}..{i}");
            edits.extend([&[range.as_bytes()], &new[first..j]].concat().join(&b'|'));
            edits.push(b'\n');
        }
        (i, j) = (i + 1, j + 1);
    }
    edits
}
