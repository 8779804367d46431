//! Parses corosync.conf (`name {`, `name: value`, `}`, `# comment`) into cmap keys, byte by byte as
//! corosync 3.1.7.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::accounts;
use crate::error::{ConfigError, Rejection};
use crate::error_messages::Problem;
use crate::key_types::{Kind, Section, kind_in};
use crate::keys::{Keys, Value};
use crate::machine::Machine;
use crate::source_span::SourceSpan;

/// The size of corosync's buffer for a line, which includes the line break and a NUL.
const LINE_BUFFER: usize = 512;
/// The size of its buffer for the name of a key, which includes a NUL.
const KEY_BUFFER: usize = 255;

/// A part of a line: its number from 0, and the bytes.
type Place = (usize, Range<usize>);

/// The keys of a file, and the places for errors that are found later.
#[derive(Clone, Debug, Default)]
pub(super) struct Parsed {
    pub(super) keys: Keys,
    /// Values that corosync refuses. Their keys are missing.
    pub(super) errors: Vec<ConfigError>,
    /// The place of each key and section.
    places: BTreeMap<String, Place>,
    /// Every line with a key, in the order of the file.
    pub(super) entries: Vec<Entry>,
}

/// A line with a key.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The sections around it and its name: `nodelist.node.name`.
    pub(super) path: String,
    /// Tells sections of the same name apart: the position of a node, the line of another section that can be repeated, or 0.
    pub(super) instance: usize,
    /// From 1.
    pub(super) line: usize,
    pub(super) value: String,
}

impl Parsed {
    /// The line of a key or section, from 1.
    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        let entry = || self.entries.iter().find(|entry| entry.path == key);
        let place = self.places.get(key).map(|(line, _)| line + 1);
        place.or_else(|| Some(entry()?.line))
    }

    /// The place of a key; of the section around it if it is missing.
    pub(super) fn place_of(&self, file: &str, text: &[u8], key: &str) -> SourceSpan {
        let mut name = key;
        loop {
            if let Some(place) = self.places.get(name) {
                return span(file, text, place);
            }
            match name.rsplit_once('.') {
                Some((outer, _)) => name = outer,
                None => return span(file, text, &(0, 0..0)),
            }
        }
    }
}

fn span(file: &str, text: &[u8], (line, range): &Place) -> SourceSpan {
    let content = text
        .split(|byte| *byte == b'\n')
        .nth(*line)
        .unwrap_or_default();
    SourceSpan::of_bytes(file, line + 1, content, range.clone())
}

struct Open {
    path: String,
    section: Section,
    place: Place,
}

struct Parser<'a> {
    machine: &'a Machine,
    parsed: Parsed,
    open: Vec<Open>,
    node_position: usize,
    /// Keys of an interface or of logging, whose full names are known at the end of the section.
    items: Vec<(String, Value)>,
    members: Vec<Value>,
}

/// Reads the keys of a file. Fails if a line or section can't be read, because the checks would miss
/// its keys.
pub(super) fn parse(machine: &Machine, file: &str, text: &[u8]) -> Result<Parsed, ConfigError> {
    let mut parser = Parser {
        machine,
        parsed: Parsed::default(),
        open: Vec::new(),
        node_position: 0,
        items: Vec::new(),
        members: Vec::new(),
    };
    let mut is_readable = true;
    let mut add = |parser: &mut Parser<'_>, rejection: Rejection, place: &Place| {
        let follows = !is_readable && rejection.problem.may_follow_syntax();
        is_readable &= !rejection.problem.is_syntax();
        if !follows {
            let error = rejection.into_error(Some(span(file, text, place)));
            parser.parsed.errors.push(error);
        }
    };
    let mut rejections = 0;
    let lines = text.split_inclusive(|byte| *byte == b'\n');
    for (number, line) in lines.enumerate() {
        if let Err((rejection, place)) = parser.line(number, line) {
            add(&mut parser, rejection, &place);
            rejections += 1;
        }
        if rejections == crate::MAX_ERRORS {
            // The keys of the other lines are missing.
            return ConfigError::join(std::mem::take(&mut parser.parsed.errors))
                .map_or(Ok(parser.parsed), Err);
        }
    }
    if let Some(open) = parser.open.pop() {
        let rejection = Rejection::new(Problem::MissingClosing, []);
        add(&mut parser, rejection, &open.place);
    }
    let mut parsed = parser.parsed;
    if !is_readable {
        if let Some(error) = ConfigError::join(std::mem::take(&mut parsed.errors)) {
            return Err(error);
        }
    }
    Ok(parsed)
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

/// The range without blanks around it; of a name also without `:` and `{` at the end, except for its
/// first byte.
fn trim(line: &[u8], range: Range<usize>, name: bool) -> Range<usize> {
    let text = &line[range.clone()];
    let blanks = text.iter().take_while(|byte| is_blank(**byte)).count();
    let start = range.start + blanks;
    let mut end = range.end;
    let removed = |byte| is_blank(byte) || name && matches!(byte, b':' | b'{');
    while end > start + 1 && removed(line[end - 1]) {
        end -= 1;
    }
    start..end
}

impl Parser<'_> {
    fn line(&mut self, number: usize, mut line: &[u8]) -> Result<(), (Rejection, Place)> {
        // corosync reads a buffer at a time, and skips one that begins with a NUL.
        while line.len() >= LINE_BUFFER - 1 && line[0] == 0 {
            line = &line[LINE_BUFFER - 1..];
        }
        let fail = |problem, range| Err((Rejection::new(problem, []), (number, range)));
        let complete = line.ends_with(b"\n");
        // corosync sees the end of a line at a NUL.
        let text = line.split(|byte| *byte == 0).next().unwrap_or_default();
        let too_long = line.len() >= LINE_BUFFER || line.len() == LINE_BUFFER - 1 && !complete;
        if too_long || !text.is_empty() && complete && text.len() < line.len() {
            return fail(
                Problem::LineTooLong,
                text.len().min(LINE_BUFFER - 2)..text.len(),
            );
        }
        let text = text.strip_suffix(b"\n").unwrap_or(text);
        let text = text.strip_suffix(b"\r").unwrap_or(text);
        let end = text.iter().rposition(|byte| !is_blank(*byte));
        let text = &text[..end.map_or(0, |last| last + 1)];
        let all = trim(text, 0..text.len(), false);
        if all.is_empty() || text[all.start] == b'#' {
            return Ok(());
        }
        let find = |wanted| text.iter().position(|byte| *byte == wanted);
        // The name before a separator, which stays a part of it if blanks follow, and the rest.
        let split = |at: usize| {
            let rest = trim(text, at + 1..text.len(), false);
            let name = trim(text, 0..rest.start - 1, true);
            (name, rest)
        };
        let string = |range: Range<usize>| String::from_utf8_lossy(&text[range]).into_owned();
        let (result, range) = if let Some(at) = find(b'{') {
            let (name, rest) = split(at);
            let place = (number, name.clone());
            let section = self.section(&string(name.clone()), place);
            if name.is_empty() {
                return fail(Problem::SectionWithoutName, all);
            }
            if !rest.is_empty() {
                return fail(Problem::TextAfterOpening, rest);
            }
            (section, name)
        } else if let Some(at) = find(b':') {
            let (name, value) = split(at);
            let range = if value.is_empty() { all } else { value.clone() };
            let place = (number, range.clone());
            let result = self.item(&string(name.clone()), &text[value], place);
            let names_key = |rejection: &Rejection| {
                matches!(
                    rejection.problem,
                    Problem::KeyName | Problem::KeyPathTooLong
                )
            };
            let is_name = result.as_ref().is_err_and(names_key);
            (result, if is_name { name } else { range })
        } else if find(b'}').is_some() {
            let closed = self.close();
            if text[all.clone()] != *b"}" {
                return fail(Problem::TextAroundClosing, all);
            }
            (closed, all)
        } else {
            return fail(Problem::UnknownLine, all);
        };
        result.map_err(|rejection| (rejection, (number, range)))
    }

    fn path(&self, name: &str, too_long: Problem) -> Result<String, Rejection> {
        let outer = self.open.last().map_or("", |open| &open.path);
        if outer.len() + name.len() + 1 >= KEY_BUFFER {
            return Err(Rejection::new(too_long, []));
        }
        Ok(match outer {
            "" => name.to_owned(),
            _ => format!("{outer}.{name}"),
        })
    }

    fn set(&mut self, key: &str, value: Value, place: Option<&Place>) -> Result<(), Rejection> {
        let result = self.parsed.keys.set(key, value);
        result.map_err(|_| Rejection::new(Problem::KeyName, [key.to_owned()]))?;
        if let Some(place) = place {
            self.parsed.places.insert(key.to_owned(), place.clone());
        }
        Ok(())
    }

    /// Sets a key. A wrong value is kept as text, so that the key is not missing.
    fn typed(
        &mut self,
        key: &str,
        kind: Kind,
        text: &[u8],
        place: &Place,
    ) -> Result<(), Rejection> {
        let value = kind.read(key, text);
        let kept = value.clone().unwrap_or_else(|_| Value::text(text));
        self.set(key, kept, Some(place))?;
        value.map(|_| ())
    }

    fn section(&mut self, name: &str, place: Place) -> Result<(), Rejection> {
        let outer = self.open.last().map_or(Section::Plain, |open| open.section);
        let path = match self.path(name, Problem::SectionPathTooLong) {
            Ok(path) => path,
            Err(rejection) => {
                let path = self.open.last().map_or("", |open| &open.path).to_owned();
                self.open.push(Open {
                    path,
                    section: outer,
                    place,
                });
                return Err(rejection);
            }
        };
        let section = outer.enter(&path);
        match path.as_str() {
            "nodelist" => self.node_position = 0,
            "totem.interface" | "logging.logger_subsys" | "logging.logging_daemon" => {
                self.items.clear();
                self.members.clear();
            }
            _ => {}
        }
        let named = match section {
            Section::Node => format!("nodelist.node.{}", self.node_position),
            _ => path.clone(),
        };
        self.parsed.places.entry(named).or_insert(place.clone());
        self.open.push(Open {
            path,
            section,
            place,
        });
        Ok(())
    }

    fn item(&mut self, name: &str, text: &[u8], place: Place) -> Result<(), Rejection> {
        let path = self.path(name, Problem::KeyPathTooLong)?;
        let (section, outer) = match self.open.last() {
            Some(open) => (open.section, &open.path[..]),
            None => (Section::Plain, ""),
        };
        let instance = match (section, self.open.last()) {
            (Section::Node, _) => self.node_position,
            (Section::Interface | Section::Logger | Section::LoggingDaemon, Some(open)) => {
                open.place.0
            }
            (Section::Member | Section::Uidgid, _) => place.0,
            _ => 0,
        };
        self.parsed.entries.push(Entry {
            path: path.clone(),
            instance,
            line: place.0 + 1,
            value: String::from_utf8_lossy(text).into_owned(),
        });
        let value = || Value::text(text);
        match section {
            Section::Node => {
                let mut key = format!("nodelist.node.{}.{name}", self.node_position);
                key.truncate(KEY_BUFFER - 1);
                self.typed(&key, kind_in(section, name), text, &place)
            }
            Section::Interface => {
                let kind = kind_in(section, name);
                let of_link = matches!(
                    name,
                    "bindnetaddr" | "mcastaddr" | "broadcast" | "knet_transport"
                );
                if outer != "totem.interface" || kind == Kind::Str && !of_link {
                    return self.set(&path, value(), Some(&place));
                }
                self.items.push((name.to_owned(), kind.read(&path, text)?));
                self.parsed.places.insert(path, place);
                Ok(())
            }
            Section::Member if name == "memberaddr" => {
                self.members.insert(0, value());
                Ok(())
            }
            Section::Member => Err(Rejection::new(Problem::MemberKey, [name.to_owned()])),
            Section::Logger | Section::LoggingDaemon => {
                self.parsed.places.insert(path, place);
                self.items.push((name.to_owned(), value()));
                Ok(())
            }
            Section::Uidgid => self.account(name, text, &place),
            Section::Resources | Section::ResourceLimits => {
                let value = kind_in(section, name).read(&path, text)?;
                self.set(&path, value, Some(&place))
            }
            _ => {
                // A key of a section inside is a string.
                let kind = match Section::Plain.enter(outer) == section {
                    true => kind_in(section, name),
                    false => Kind::Str,
                };
                self.typed(&path, kind, text, &place)
            }
        }
    }

    /// `uid` or `gid`, by number or name.
    fn account(&mut self, name: &str, text: &[u8], place: &Place) -> Result<(), Rejection> {
        let (find, problem): (fn(&str) -> Option<u32>, _) = match name {
            "uid" => (accounts::user, Problem::UnknownUser),
            "gid" => (accounts::group, Problem::UnknownGroup),
            _ => return Err(Rejection::new(Problem::UidgidKey, [name.to_owned()])),
        };
        let text = String::from_utf8_lossy(text);
        let number = match find(&text) {
            Some(number) => number,
            None if self.machine.is_other() => return Ok(()),
            None => return Err(Rejection::new(problem, [text.into_owned()])),
        };
        let key = format!("uidgid.config.{name}.{number}");
        self.set(&key, Value::U8(1), Some(place))
    }

    fn close(&mut self) -> Result<(), Rejection> {
        let Some(open) = self.open.pop() else {
            return Err(Rejection::new(Problem::UnexpectedClosing, []));
        };
        match open.section {
            // A section inside a node ends the node, too.
            Section::Node => self.node_position += 1,
            Section::Interface => return self.close_interface(),
            Section::Logger => {
                let name = self.take_item("subsys");
                let name = name.ok_or_else(|| Rejection::new(Problem::LoggerWithoutSubsys, []))?;
                let prefix = format!("logging.logger_subsys.{name}");
                self.set_items(&prefix, &open.path)?;
                return self.set(&format!("{prefix}.subsys"), Value::Str(name), None);
            }
            Section::LoggingDaemon => {
                let subsystem = self.take_item("subsys");
                let daemon = self.take_item("name");
                let daemon =
                    daemon.ok_or_else(|| Rejection::new(Problem::LoggerWithoutName, []))?;
                return self.close_daemon(&daemon, subsystem, &open.path);
            }
            _ => {}
        }
        Ok(())
    }

    fn close_interface(&mut self) -> Result<(), Rejection> {
        let last = self
            .items
            .iter()
            .rev()
            .find(|(name, _)| name == "linknumber");
        let link = last.map_or("0".to_owned(), |(_, value)| value.to_string());
        let prefix = format!("totem.interface.{link}");
        for (name, value) in self.items.clone() {
            // corosync keeps them as signed numbers, and a negative one is unset.
            let unset = matches!(value, Value::U32(number) if i32::try_from(number).is_err());
            if name != "linknumber" && !unset {
                let from = format!("totem.interface.{name}");
                let place = self.parsed.places.get(&from).cloned();
                self.set(&format!("{prefix}.{name}"), value, place.as_ref())?;
            }
        }
        for (number, value) in std::mem::take(&mut self.members).into_iter().enumerate() {
            self.set(&format!("{prefix}.member.{number}"), value, None)?;
        }
        Ok(())
    }

    /// The keys of the daemon `corosync` are keys of `logging` itself.
    fn close_daemon(
        &mut self,
        daemon: &str,
        subsystem: Option<String>,
        path: &str,
    ) -> Result<(), Rejection> {
        let (prefix, names) = match (daemon, subsystem) {
            ("corosync", None) => ("logging".to_owned(), vec![]),
            ("corosync", Some(subsystem)) => {
                let prefix = format!("logging.logger_subsys.{subsystem}");
                (prefix, vec![("subsys", subsystem)])
            }
            (_, None) => (
                format!("{path}.{daemon}"),
                vec![("name", daemon.to_owned())],
            ),
            (_, Some(subsystem)) => (
                format!("{path}.{daemon}.{subsystem}"),
                vec![("subsys", subsystem), ("name", daemon.to_owned())],
            ),
        };
        self.set_items(&prefix, path)?;
        for (name, value) in names {
            self.set(&format!("{prefix}.{name}"), Value::Str(value), None)?;
        }
        Ok(())
    }

    /// Removes an item and returns its last value.
    fn take_item(&mut self, name: &str) -> Option<String> {
        let mut last = None;
        self.items.retain(|(other, value)| {
            if other == name {
                last = Some(value.to_string());
            }
            other != name
        });
        last
    }

    /// Sets the keys of a logging section. The first of several values counts.
    fn set_items(&mut self, prefix: &str, path: &str) -> Result<(), Rejection> {
        for (name, value) in std::mem::take(&mut self.items).into_iter().rev() {
            let place = self.parsed.places.get(&format!("{path}.{name}")).cloned();
            self.set(&format!("{prefix}.{name}"), value, place.as_ref())?;
        }
        Ok(())
    }
}
