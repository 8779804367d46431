//! Messages of the control socket as lines of JSON, in each version of the protocol.
//!
//! | version | request | status |
//! |---|---|---|
//! | 0 (commit 0eff435) | tag `ask`, files as strings | `quiet`, `connected` |
//! | 1 | tag `request`, files as arrays of bytes | `idle`, `connections` |
//!
//! A server accepts every version up to its own, and names its own in each reply. A client names its version
//! only from 2 on, because released servers refuse unknown fields in a request.

use std::io;

use serde::Serialize;
use serde_json::{Map, Value};

use quorate_scenario::message::{Connection, ErrorKind, Reply, Request, Status};

use crate::summary::{Note, Summary};

/// The newest version.
const VERSION: u64 = 1;

type Object = Map<String, Value>;

/// The version in which a client sends its requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Version {
    Zero,
    Current,
}

#[derive(Serialize)]
struct WithOldKeys<'a, T> {
    #[serde(flatten)]
    message: &'a T,
    quiet: bool,
    connected: &'a [Connection],
}

/// A status for serialization, with `idle` and `connections` also under their old names.
#[must_use]
pub fn with_old_keys(status: &Status) -> impl Serialize {
    old_keys_after(status, status)
}

fn old_keys_after<'a, T>(status: &'a Status, message: &'a T) -> WithOldKeys<'a, T> {
    WithOldKeys {
        message,
        quiet: status.idle,
        connected: &status.connections,
    }
}

fn line(message: &impl Serialize) -> Vec<u8> {
    // Strings, numbers and lists of them cannot fail to be written.
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

fn rename(object: &mut Object, from: &str, to: &str) {
    if let Some(value) = object.remove(from) {
        object.insert(to.to_owned(), value);
    }
}

fn mismatch(client: u64, server: u64) -> String {
    format!("the client has version {client} of the control protocol, the server version {server}")
}

/// Fails if the version cannot express the request.
pub(crate) fn request_line(request: &Request, version: Version) -> io::Result<Vec<u8>> {
    if version == Version::Current {
        return Ok(line(request));
    }
    let mut object: Object = serde_json::from_value(serde_json::to_value(request)?)?;
    rename(&mut object, "request", "ask");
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
    Ok(line(&object))
}

/// Whether a server of version 0 has refused a request for its tag. That server names no version, and its
/// message cannot change any more.
pub(crate) fn requires_version_0(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused(refusal)
        if refusal.kind == ErrorKind::Invalid && refusal.text.contains("missing field `ask`"))
}

/// Parses the reply to a request of this version. That of a newer server is accepted if it is understood.
pub(crate) fn parse_reply(line: &[u8], version: Version) -> io::Result<Reply> {
    let mut object: Object = serde_json::from_slice(line)?;
    if version == Version::Zero {
        rename(&mut object, "quiet", "idle");
        rename(&mut object, "connected", "connections");
    }
    let server = object.get("version").and_then(Value::as_u64);
    let mut reply = serde_json::from_value(object.into()).map_err(|error| match server {
        Some(server) if server > VERSION => {
            io::Error::other(format!("{}; use a newer client", mismatch(VERSION, server)))
        }
        _ => error.into(),
    })?;
    match &mut reply {
        // The operation may be newer than the server.
        Reply::Refused(refusal)
            if version == Version::Zero && refusal.kind == ErrorKind::Invalid =>
        {
            refusal.text += &format!(" ({})", mismatch(VERSION, 0));
        }
        _ => {}
    }
    Ok(reply)
}

/// Returns the summary in a reply to `stop`.
pub(crate) fn parse_summary(line: &[u8]) -> Summary {
    serde_json::from_slice(line).unwrap_or_else(|_| Summary::of_old_server())
}

/// Anything that a client can ask of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Request(Request),
    /// Asks for the failures of programs that are new since the last such message.
    Judge(Vec<Note>),
}

/// The reason for which a server cannot read a request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("invalid request: {0}")]
    Invalid(#[from] serde_json::Error),
    #[error("{}; use a newer quorate", mismatch(*.0, VERSION))]
    NewerVersion(u64),
    #[error("the request is longer than 1 MiB")]
    TooLong,
}

/// Parses a request of any known version; the error is the text of the refusal.
pub(crate) fn parse_request(line: &[u8]) -> Result<Message, RequestError> {
    let mut object: Object = serde_json::from_slice(line)?;
    if let Some(version) = object.remove("version") {
        let client: u64 = serde_json::from_value(version)?;
        if client > VERSION {
            return Err(RequestError::NewerVersion(client));
        }
    }
    if !object.contains_key("request") {
        rename(&mut object, "ask", "request");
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

/// A reply that clients of all versions understand: they ignore unknown fields.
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
        Reply::Status(status) => line(&old_keys_after(status, &versioned)),
        _ => line(&versioned),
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
