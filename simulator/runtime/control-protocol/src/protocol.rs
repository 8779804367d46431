//! Converts the control socket's messages to and from lines of JSON, in each version of the
//! protocol.
//!
//! A test's client library and the command `quorate` may come from different releases, so each side
//! must understand the other's version:
//!
//! | version | key that names the request | content of files | keys of the status |
//! |---|---|---|---|
//! | 0 (commit 0eff435) | `ask` | strings | `quiet`, `connected` |
//! | 1 | `request` | arrays of bytes | `idle`, `connections` |
//!
//! A server accepts every version up to its own, and states its own version in each reply. A client
//! states its version only from version 2 on, because released servers refuse unknown fields in a
//! request. A client first tries the current version, and repeats the request in version 0 if the
//! refusal shows that the server is that old.
//!
//! This is a request to advance virtual time by a microsecond, and its reply:
//!
//! ```text
//! version 0   {"ask":"advance","us":1}
//! version 1   {"request":"advance","us":1}
//! reply       {"reply":"done","time_us":1,"happened":true,"version":1}
//! ```

use std::io;

use serde::Serialize;
use serde_json::{Map, Value, json};

use quorate_scenario::message::{Connection, ErrorKind, Reply, Request, Status};

use crate::summary::{Note, Summary};

/// The newest version of the control protocol, which this release speaks.
const VERSION: u64 = 1;

type Object = Map<String, Value>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Version {
    Zero,
    Current,
}

/// A message that contains a status, extended by the keys of version 0, `quiet` and `connected`,
/// for old clients.
#[derive(Serialize)]
struct WithOldKeys<'a, T> {
    #[serde(flatten)]
    message: &'a T,
    quiet: bool,
    connected: &'a [Connection],
}

/// Wraps a status so that it serializes `idle` and `connections` also under their old names,
/// `quiet` and `connected`. Older clients and scripts read those names.
#[must_use]
pub fn with_old_keys(status: &Status) -> impl Serialize {
    add_old_keys(status, status)
}

fn add_old_keys<'a, T>(status: &'a Status, message: &'a T) -> WithOldKeys<'a, T> {
    WithOldKeys {
        message,
        quiet: status.idle,
        connected: &status.connections,
    }
}

fn json_line(message: &impl Serialize) -> Vec<u8> {
    // Serializing cannot fail, because messages consist of strings, numbers and lists.
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

fn rename_key(object: &mut Object, from: &str, to: &str) {
    if let Some(value) = object.remove(from) {
        object.insert(to.to_owned(), value);
    }
}

/// Returns the part of an error message that names the protocol versions of the client and the
/// server.
fn mismatch(client: u64, server: u64) -> String {
    format!("the client has version {client} of the control protocol, the server version {server}")
}

/// Encodes a request as a line of JSON in this version of the protocol. Fails if the request
/// contains a file that is not UTF-8, and the version is 0.
pub(crate) fn request_line(request: &Request, version: Version) -> io::Result<Vec<u8>> {
    if version == Version::Current {
        return Ok(json_line(request));
    }
    let mut object: Object = serde_json::from_value(serde_json::to_value(request)?)?;
    rename_key(&mut object, "request", "ask");
    if let Request::Change { files, .. } = request {
        for (name, content) in files {
            object["files"][name] = std::str::from_utf8(content)
                .map_err(|_| {
                    let versions = mismatch(VERSION, 0);
                    io::Error::other(format!("{name}: not UTF-8; {versions}, which requires it"))
                })?
                .into();
        }
    }
    Ok(json_line(&object))
}

/// Encodes the request `judge`, with a [`Note`] that the test has not seen these programs end.
pub(crate) fn judge_line(unseen: &[u32]) -> Vec<u8> {
    let note = |id| json!({ "process": id, "is_unseen": true });
    json_line(&json!({ "request": "judge", "programs": Vec::from_iter(unseen.iter().map(note)) }))
}

/// Returns whether a reply is the refusal by which a server of version 0 rejects a newer request.
/// Such a server states no version, so it is recognized by the text of its message, which can no
/// longer change.
pub(crate) fn requires_version_0(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused(refusal)
        if refusal.kind == ErrorKind::Invalid && refusal.text.contains("missing field `ask`"))
}

/// Parses the reply to a request that was sent in this version of the protocol. The reply of a
/// newer server is accepted if it can be parsed; otherwise the error names both versions.
pub(crate) fn parse_reply(line: &[u8], version: Version) -> io::Result<Reply> {
    let mut object: Object = serde_json::from_slice(line)?;
    if version == Version::Zero {
        rename_key(&mut object, "quiet", "idle");
        rename_key(&mut object, "connected", "connections");
    }
    let server = object.get("version").and_then(Value::as_u64);
    let mut reply = serde_json::from_value(object.into()).map_err(|error| match server {
        Some(server) if server > VERSION => {
            io::Error::other(format!("{}; use a newer client", mismatch(VERSION, server)))
        }
        _ => error.into(),
    })?;
    match &mut reply {
        // An old server may call an operation invalid only because it does not know the operation,
        // so name both versions.
        Reply::Refused(refusal)
            if version == Version::Zero && refusal.kind == ErrorKind::Invalid =>
        {
            refusal.text += &format!(" ({})", mismatch(VERSION, 0));
        }
        _ => {}
    }
    Ok(reply)
}

/// Extracts the summary from the reply to `stop` or `judge`. If the reply has none, the result
/// warns that the server is too old.
pub(crate) fn parse_summary(line: &[u8]) -> Summary {
    serde_json::from_slice(line).unwrap_or_else(|_| Summary::of_old_server())
}

/// What a client asks of the server: a [`Request`], or the internal request `judge`. `Request` is
/// stable, and cannot get a variant for `judge`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Request(Request),
    /// Asks for the programs' crashes and sanitizer reports that the server has not reported yet,
    /// without stopping the cluster. Each `Note` adds what only the test knows about a child
    /// process, such as its exit status.
    Judge(Vec<Note>),
}

/// The reason why the server cannot parse a client's line. The message becomes the text of the
/// refusal.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("invalid request: {0}")]
    Invalid(#[from] serde_json::Error),
    #[error("{}; use a newer quorate", mismatch(*.0, VERSION))]
    NewerVersion(u64),
    #[error("the request is longer than 1 MiB")]
    TooLong,
}

pub(crate) fn parse_request(line: &[u8]) -> Result<Message, RequestError> {
    let mut object: Object = serde_json::from_slice(line)?;
    if let Some(version) = object.remove("version") {
        let client: u64 = serde_json::from_value(version)?;
        if client > VERSION {
            return Err(RequestError::NewerVersion(client));
        }
    }
    // Convert a request of version 0 to the current version.
    if !object.contains_key("request") {
        rename_key(&mut object, "ask", "request");
        let files = object.get_mut("files").and_then(Value::as_object_mut);
        for content in files.into_iter().flat_map(Map::values_mut) {
            if let Some(text) = content.as_str() {
                *content = text.as_bytes().into();
            }
        }
    }
    if object.get("request").is_some_and(|tag| tag == "judge") {
        let notes = object.remove("programs").map(serde_json::from_value);
        return Ok(Message::Judge(notes.transpose()?.unwrap_or_default()));
    }
    Ok(Message::Request(serde_json::from_value(object.into())?))
}

/// Encodes a reply, and optionally a summary, as one line of JSON. The line has the keys of all
/// protocol versions, which works because clients ignore unknown keys.
pub(crate) fn reply_line(reply: &Reply, summary: Option<&Summary>) -> Vec<u8> {
    #[derive(Serialize)]
    struct Versioned<'a> {
        #[serde(flatten)]
        reply: &'a Reply,
        version: u64,
        #[serde(flatten)]
        summary: Option<&'a Summary>,
    }
    let version = VERSION;
    let versioned = Versioned {
        reply,
        version,
        summary,
    };
    match reply {
        Reply::Status(status) => json_line(&add_old_keys(status, &versioned)),
        _ => json_line(&versioned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reload(content: &[u8]) -> Request {
        Request::Change {
            step: "reload = \"a\"".to_owned(),
            files: [("a".to_owned(), content.to_vec())].into(),
        }
    }

    #[test]
    fn request_of_each_version_is_parsed() {
        let request = reload("totem { ä }".as_bytes());
        for version in [Version::Zero, Version::Current] {
            let line = request_line(&request, version).unwrap();
            assert_eq!(
                parse_request(&line).unwrap(),
                Message::Request(request.clone())
            );
        }
        let named = parse_request(br#"{"request":"advance","us":1,"version":1}"#);
        assert_eq!(named.unwrap(), Message::Request(Request::Advance { us: 1 }));
    }

    #[test]
    fn reply_without_summary_warns_of_old_command() {
        let (time_us, happened) = (1, true);
        let done = Reply::Done { time_us, happened };
        let summary = Summary {
            failures: vec!["it has crashed".to_owned()],
            ..Summary::default()
        };
        let line = reply_line(&done, Some(&summary));
        assert_eq!(parse_reply(&line, Version::Current).unwrap(), done);
        assert_eq!(parse_summary(&line), summary);
        assert!(parse_summary(&reply_line(&done, None)).warnings[0].contains("too old to judge"));
    }

    #[test]
    fn request_of_newer_version_names_both_versions() {
        assert_eq!(
            parse_request(br#"{"request":"fly","version":2}"#)
                .unwrap_err()
                .to_string(),
            "the client has version 2 of the control protocol, the server version 1; use a newer quorate"
        );
    }

    #[test]
    fn binary_file_in_version_0_names_both_versions() {
        let error = request_line(&reload(b"\xff"), Version::Zero).unwrap_err();
        assert_eq!(
            error.to_string(),
            "a: not UTF-8; the client has version 1 of the control protocol, the server version 0, which \
             requires it"
        );
    }

    #[test]
    fn refusal_in_version_0_names_both_versions() {
        let line = br#"{"reply":"refused","kind":"invalid","text":"unknown field"}"#;
        let text = "unknown field (the client has version 1 of the control protocol, the server version 0)";
        let reply = parse_reply(line, Version::Zero).unwrap();
        assert_eq!(reply, Reply::refused(ErrorKind::Invalid, text));
    }

    #[test]
    fn reply_of_newer_version_fails_only_if_not_understood() {
        let done = br#"{"reply":"done","time_us":1,"happened":true,"more":1,"version":2}"#;
        let (time_us, happened) = (1, true);
        let reply = parse_reply(done, Version::Current).unwrap();
        assert_eq!(reply, Reply::Done { time_us, happened });
        let error = parse_reply(br#"{"reply":"flown","version":2}"#, Version::Current).unwrap_err();
        assert_eq!(
            error.to_string(),
            "the client has version 1 of the control protocol, the server version 2; use a newer client"
        );
    }
}
