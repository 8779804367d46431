//! Parses the text of corosync.conf into cmap keys.
//!
//! The syntax has four kinds of lines: `name {`, `name: value`, `}` and `# comment`. corosync's
//! parser has many quirks, and a file must get the same keys and errors here as in corosync 3.1.7.
//! So this parser follows corosync byte by byte, including the sizes of its buffers.
//!
//! A key's name in cmap is usually its *path*: the names of the open sections and of the key,
//! joined by dots. Sections that can be repeated add a number or a name to the path:
//!
//! ```text
//! totem {
//!     token: 5000           totem.token
//!     interface {
//!         mcastport: 5407   totem.interface.1.mcastport
//!         linknumber: 1
//!     }
//! }
//! nodelist {
//!     node {
//!         nodeid: 7         nodelist.node.0.nodeid
//!     }
//! }
//! ```
//!
//! As the interface shows, that number or name can stand after the keys that need it. The parser
//! therefore holds such keys back until their section closes.
//!
//! corosync stops at the first error. This parser continues, so that the user sees all errors at
//! once, and omits errors that are probably the consequence of an earlier syntax error.

use std::collections::BTreeMap;
use std::ops::Range;

use nix::unistd::{Group, User};

use crate::error::{ConfigError, Rejection};
use crate::error_messages::Problem;
use crate::key_types::{KeyType, Section, type_in};
use crate::keys::{Keys, Value};
use crate::machine::Machine;
use crate::source_span::SourceSpan;

/// The size of corosync's buffer for a line, which includes the line break and a NUL.
const LINE_BUFFER: usize = 512;
/// The size of corosync's buffer for the full name of a key, which includes a NUL.
const KEY_BUFFER: usize = 255;

/// The part of a line of corosync.conf at which an error points.
#[derive(Clone, Debug, Default)]
struct Place {
    /// The line's index in the file, counted from 0.
    line_index: usize,
    /// The offsets of the marked bytes in the line.
    range: Range<usize>,
}

/// The cmap keys of a corosync.conf, and where they stand in the file, so that later checks can
/// point at a line.
#[derive(Clone, Debug, Default)]
pub(super) struct Parsed {
    pub(super) keys: Keys,
    /// The errors in single keys and values, which did not prevent reading the other lines. A
    /// refused value is either missing from `keys` or stored there as text.
    pub(super) errors: Vec<ConfigError>,
    /// The place in the file of each key and section, by cmap name.
    places: BTreeMap<String, Place>,
    /// Every `name: value` line in the order of the file, including lines that a later line
    /// overrides.
    pub(super) settings: Vec<Setting>,
}

/// One `name: value` line of corosync.conf.
#[derive(Clone, Debug)]
pub(super) struct Setting {
    /// The names of the enclosing sections and of the key, without the numbers that cmap inserts:
    /// `nodelist.node.name`.
    pub(super) path: String,
    /// Tells apart sections of the same name, such as two `node` sections, for detecting duplicate
    /// keys. Two settings are duplicates only if both `path` and this number are equal.
    ///
    /// In a node, the number is the node's position in the node list. In an interface or logger
    /// section, it is the index of the section's first line. In `member` and `uidgid`, where keys
    /// may be repeated, it is the index of the setting's own line. Elsewhere it is 0.
    pub(super) instance: usize,
    /// The line number, counted from 1.
    pub(super) line: usize,
    pub(super) value: String,
}

impl Parsed {
    /// Fails with all recorded errors, if there are any.
    fn require_no_errors(mut self) -> Result<Self, ConfigError> {
        let errors = std::mem::take(&mut self.errors);
        ConfigError::join(errors).map_or(Ok(self), Err)
    }

    /// Returns the number of the line that has this key or section, counted from 1. `key` is either
    /// a name in cmap, or a path without numbers such as `nodelist.node.name`.
    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        let setting = || self.settings.iter().find(|setting| setting.path == key);
        let place = self.places.get(key).map(|place| place.line_index + 1);
        place.or_else(|| Some(setting()?.line))
    }

    /// Returns the place of a cmap key in the file. For a missing key, returns the place of the
    /// nearest enclosing section, or else the start of the file.
    pub(super) fn place_of(&self, file: &str, text: &[u8], key: &str) -> SourceSpan {
        let mut name = key;
        loop {
            if let Some(place) = self.places.get(name) {
                return span(file, text, place);
            }
            match name.rsplit_once('.') {
                Some((outer, _)) => name = outer,
                None => return span(file, text, &Place::default()),
            }
        }
    }
}

fn span(file: &str, text: &[u8], place: &Place) -> SourceSpan {
    let mut lines = text.split(|byte| *byte == b'\n');
    let content = lines.nth(place.line_index).unwrap_or_default();
    SourceSpan::of_bytes(file, place.line_index + 1, content, place.range.clone())
}

/// A section whose closing brace the parser has not reached yet.
struct OpenSection {
    path: String,
    section: Section,
    place: Place,
}

struct Parser<'a> {
    machine: &'a Machine,
    parsed: Parsed,
    /// The sections around the current line, with the innermost section last.
    open: Vec<OpenSection>,
    /// The `N` of `nodelist.node.N.…` for the open section `node`, or else for the next such
    /// section.
    node_position: usize,
    /// The keys of the open `interface` or logging subsection that are held back until it closes,
    /// because their names depend on its `linknumber`, `subsys` or `name`.
    items: Vec<(String, Value)>,
    /// The values of `memberaddr` in the current interface section, with the latest value first.
    members: Vec<Value>,
    /// Whether any line so far has had a syntax error, as opposed to an invalid key or value.
    has_syntax_error: bool,
}

/// Parses the text of a corosync.conf into cmap keys. Errors refer to the text by the name `file`.
///
/// Fails on a syntax error or after too many errors, because later checks would miss the keys of
/// the unread lines. Errors in single values are returned in [`Parsed::errors`] instead.
pub(super) fn parse(machine: &Machine, file: &str, text: &[u8]) -> Result<Parsed, ConfigError> {
    let mut parser = Parser {
        machine,
        parsed: Parsed::default(),
        open: Vec::new(),
        node_position: 0,
        items: Vec::new(),
        members: Vec::new(),
        has_syntax_error: false,
    };
    let mut failed_lines = 0;
    let lines = text.split_inclusive(|byte| *byte == b'\n');
    for (index, line) in lines.enumerate() {
        if let Err((rejection, place)) = parser.parse_line(index, line) {
            parser.report(rejection, span(file, text, &place));
            failed_lines += 1;
        }
        if failed_lines == crate::MAX_ERRORS {
            // Give up. Later checks must not run, because the keys of the unread lines are missing.
            return parser.parsed.require_no_errors();
        }
    }
    if let Some(open) = parser.open.pop() {
        let rejection = Rejection::new(Problem::MissingClosing, []);
        parser.report(rejection, span(file, text, &open.place));
    }
    if parser.has_syntax_error {
        return parser.parsed.require_no_errors();
    }
    Ok(parser.parsed)
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

/// Trims the blanks around a name or value, which is at `range` in `line`, and returns the smaller
/// range. With `is_name`, trailing `:` and `{` are trimmed too. The first byte that is not blank is
/// never trimmed.
fn trim(line: &[u8], range: Range<usize>, is_name: bool) -> Range<usize> {
    let text = &line[range.clone()];
    let blanks = text.iter().take_while(|byte| is_blank(**byte)).count();
    let start = range.start + blanks;
    let mut end = range.end;
    let removed = |byte| is_blank(byte) || is_name && matches!(byte, b':' | b'{');
    while end > start + 1 && removed(line[end - 1]) {
        end -= 1;
    }
    start..end
}

/// Returns the part of a line that corosync reads, without the line break and trailing blanks. If
/// corosync finds the line too long, returns the range of bytes for the error to point at.
fn line_content(mut line: &[u8]) -> Result<&[u8], Range<usize>> {
    // corosync reads one buffer at a time, and skips a buffer that begins with a NUL.
    while line.len() >= LINE_BUFFER - 1 && line[0] == 0 {
        line = &line[LINE_BUFFER - 1..];
    }
    let complete = line.ends_with(b"\n");
    // corosync treats the line as a C string. If a NUL hides the line break, corosync concludes
    // that the line did not fit into the buffer.
    let text = line.split(|byte| *byte == 0).next().unwrap_or_default();
    let too_long = line.len() >= LINE_BUFFER || line.len() == LINE_BUFFER - 1 && !complete;
    let nul_hides_break = complete && !text.is_empty() && text.len() < line.len();
    if too_long || nul_hides_break {
        return Err(text.len().min(LINE_BUFFER - 2)..text.len());
    }
    let text = text.trim_suffix(b"\n");
    let text = text.trim_suffix(b"\r");
    let end = text.iter().rposition(|byte| !is_blank(*byte));
    Ok(&text[..end.map_or(0, |last| last + 1)])
}

/// Splits a line at the `{` or `:` with the offset `separator`, and returns the trimmed ranges of
/// the name and of the rest. If blanks follow the separator, corosync leaves the separator in the
/// name, from which `trim` then removes it.
fn split_line(text: &[u8], separator: usize) -> (Range<usize>, Range<usize>) {
    let rest = trim(text, separator + 1..text.len(), false);
    let name = trim(text, 0..rest.start - 1, true);
    (name, rest)
}

impl Parser<'_> {
    /// Records an error, unless it may be a mere consequence of an earlier syntax error.
    fn report(&mut self, rejection: Rejection, span: SourceSpan) {
        let is_consequence = self.has_syntax_error && rejection.problem.may_follow_syntax_error();
        self.has_syntax_error |= rejection.problem.is_syntax_error();
        if !is_consequence {
            self.parsed.errors.push(rejection.into_error(Some(span)));
        }
    }

    /// Parses one line, including its line break. As in corosync, a `{` anywhere in the line opens
    /// a section, and a `}` closes a section only if the line has neither `{` nor `:`.
    fn parse_line(&mut self, line_index: usize, line: &[u8]) -> Result<(), (Rejection, Place)> {
        let place = |range| Place { line_index, range };
        let error = |problem, range| (Rejection::new(problem, []), place(range));
        let text = line_content(line).map_err(|excess| error(Problem::LineTooLong, excess))?;
        let all = trim(text, 0..text.len(), false);
        if all.is_empty() || text[all.start] == b'#' {
            return Ok(());
        }
        let find = |wanted| text.iter().position(|byte| *byte == wanted);
        let string = |range: Range<usize>| String::from_utf8_lossy(&text[range]).into_owned();
        if let Some(brace) = find(b'{') {
            let (name, rest) = split_line(text, brace);
            // Open the section even if the line is invalid, so that its closing brace still has a
            // match.
            let opened = self.open_section(&string(name.clone()), place(name.clone()));
            if name.is_empty() {
                return Err(error(Problem::SectionWithoutName, all));
            }
            if !rest.is_empty() {
                return Err(error(Problem::TextAfterOpening, rest));
            }
            opened.map_err(|rejection| (rejection, place(name)))
        } else if let Some(colon) = find(b':') {
            let (name, value) = split_line(text, colon);
            let marked = if value.is_empty() { all } else { value.clone() };
            let added = self.add_key(&string(name.clone()), &text[value], place(marked.clone()));
            // An error points at the value, unless the name is what is wrong.
            added.map_err(|rejection| match rejection.problem {
                Problem::KeyName | Problem::KeyPathTooLong => (rejection, place(name)),
                _ => (rejection, place(marked)),
            })
        } else if find(b'}').is_some() {
            let closed = self.close_section();
            if text[all.clone()] != *b"}" {
                return Err(error(Problem::TextAroundClosing, all));
            }
            closed.map_err(|rejection| (rejection, place(all)))
        } else {
            Err(error(Problem::UnknownLine, all))
        }
    }

    /// Returns the path of `name` in the open section, such as `totem.interface.linknumber`. Fails
    /// with `too_long` if the path does not fit into corosync's buffer.
    fn full_path(&self, name: &str, too_long: Problem) -> Result<String, Rejection> {
        let outer = self.open.last().map_or("", |open| &open.path);
        if outer.len() + name.len() + 1 >= KEY_BUFFER {
            return Err(Rejection::new(too_long, []));
        }
        Ok(match outer {
            "" => name.to_owned(),
            _ => format!("{outer}.{name}"),
        })
    }

    /// Stores a cmap key, and its `place` so that later errors can point at that line. Fails if the
    /// key's name is invalid.
    fn set(&mut self, key: &str, value: Value, place: Option<&Place>) -> Result<(), Rejection> {
        let result = self.parsed.keys.set(key, value);
        result.map_err(|_| Rejection::new(Problem::KeyName, [key.to_owned()]))?;
        if let Some(place) = place {
            self.parsed.places.insert(key.to_owned(), place.clone());
        }
        Ok(())
    }

    /// Converts `text` to `key_type`, and stores it as `key`. An invalid value is an error, but is
    /// still stored, as text, so that later checks do not also report the key as missing.
    fn set_typed(
        &mut self,
        key: &str,
        key_type: KeyType,
        text: &[u8],
        place: &Place,
    ) -> Result<(), Rejection> {
        let value = key_type.read(key, text);
        let kept = value.clone().unwrap_or_else(|_| Value::text(text));
        self.set(key, kept, Some(place))?;
        value.map(|_| ())
    }

    fn open_section(&mut self, name: &str, place: Place) -> Result<(), Rejection> {
        let outer = self.open.last().map_or(Section::Plain, |open| open.section);
        let path = match self.full_path(name, Problem::SectionPathTooLong) {
            Ok(path) => path,
            Err(rejection) => {
                // Still open a section, so that its closing brace has a match.
                let path = self.open.last().map_or("", |open| &open.path).to_owned();
                self.open.push(OpenSection {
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
        // Remember where the section begins, so that an error about a missing key can point there.
        let named = match section {
            Section::Node => format!("nodelist.node.{}", self.node_position),
            _ => path.clone(),
        };
        self.parsed.places.entry(named).or_insert(place.clone());
        self.open.push(OpenSection {
            path,
            section,
            place,
        });
        Ok(())
    }

    /// Records a `name: value` line as it is written, for the checks of unused and deprecated keys.
    fn record_setting(&mut self, path: &str, text: &[u8], line_index: usize) {
        let instance = self.open.last().map_or(0, |open| match open.section {
            Section::Node => self.node_position,
            Section::Interface | Section::Logger | Section::LoggingDaemon => open.place.line_index,
            Section::Member | Section::Uidgid => line_index,
            _ => 0,
        });
        self.parsed.settings.push(Setting {
            path: path.to_owned(),
            instance,
            line: line_index + 1,
            value: String::from_utf8_lossy(text).into_owned(),
        });
    }

    /// Handles a `name: value` line. The enclosing section decides the key's type and its name in
    /// cmap, and whether the key is held back.
    fn add_key(&mut self, name: &str, text: &[u8], place: Place) -> Result<(), Rejection> {
        let path = self.full_path(name, Problem::KeyPathTooLong)?;
        self.record_setting(&path, text, place.line_index);
        let (section, outer) = match self.open.last() {
            Some(open) => (open.section, &open.path[..]),
            None => (Section::Plain, ""),
        };
        let value = || Value::text(text);
        match section {
            Section::Node => {
                let mut key = format!("nodelist.node.{}.{name}", self.node_position);
                // corosync cuts the name off at the end of its buffer. A character that it cuts in
                // two stays whole here, and still makes the key invalid.
                key.truncate(key.ceil_char_boundary(KEY_BUFFER - 1));
                self.set_typed(&key, type_in(section, name), text, &place)
            }
            Section::Interface => {
                let key_type = type_in(section, name);
                let is_per_link = matches!(
                    name,
                    "bindnetaddr" | "mcastaddr" | "broadcast" | "knet_transport"
                );
                // Keys that corosync does not know as options of a link are stored without a link
                // number.
                if outer != "totem.interface" || key_type == KeyType::Str && !is_per_link {
                    return self.set(&path, value(), Some(&place));
                }
                let typed = key_type.read(&path, text)?;
                self.items.push((name.to_owned(), typed));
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
            Section::Uidgid => self.add_account(name, text, &place),
            Section::Resources | Section::ResourceLimits => {
                let value = type_in(section, name).read(&path, text)?;
                self.set(&path, value, Some(&place))
            }
            _ => {
                // A key in an unknown subsection is a string, whatever its name.
                let key_type = if Section::Plain.enter(outer) == section {
                    type_in(section, name)
                } else {
                    KeyType::Str
                };
                self.set_typed(&path, key_type, text, &place)
            }
        }
    }

    /// Handles a key of the section `uidgid`, which must be `uid` or `gid` with the number or name
    /// of an account. If the file is for another machine, an unknown account is skipped.
    fn add_account(&mut self, name: &str, text: &[u8], place: &Place) -> Result<(), Rejection> {
        let text = String::from_utf8_lossy(text);
        let user = || Some(User::from_name(&text).ok()??.uid.as_raw());
        let group = || Some(Group::from_name(&text).ok()??.gid.as_raw());
        let (number, problem) = match name {
            "uid" => (text.parse().ok().or_else(user), Problem::UnknownUser),
            "gid" => (text.parse().ok().or_else(group), Problem::UnknownGroup),
            _ => return Err(Rejection::new(Problem::UidgidKey, [name.to_owned()])),
        };
        let number = match number {
            Some(number) => number,
            None if self.machine.is_other() => return Ok(()),
            None => return Err(Rejection::new(problem, [text.into_owned()])),
        };
        let key = format!("uidgid.config.{name}.{number}");
        self.set(&key, Value::U8(1), Some(place))
    }

    /// Handles a `}`: closes the innermost section, and stores the keys that were held back for it.
    fn close_section(&mut self) -> Result<(), Rejection> {
        let Some(open) = self.open.pop() else {
            return Err(Rejection::new(Problem::UnexpectedClosing, []));
        };
        match open.section {
            // As in corosync, the end of a subsection of a node also advances to the next position.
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

    /// Stores the keys of an interface section below `totem.interface.N`, where N is the section's
    /// last `linknumber`, or 0.
    fn close_interface(&mut self) -> Result<(), Rejection> {
        let last = self.items.iter().rfind(|(name, _)| name == "linknumber");
        let link = last.map_or("0".to_owned(), |(_, value)| value.to_string());
        let prefix = format!("totem.interface.{link}");
        for (name, value) in self.items.clone() {
            // corosync holds these values as signed numbers, and treats a negative number as unset.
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

    /// Stores the keys of a section `logging_daemon` as `PATH.DAEMON.KEY`, or as
    /// `PATH.DAEMON.SUBSYSTEM.KEY` if there is a subsystem. For the daemon `corosync`, they go
    /// below `logging` or `logging.logger_subsys.SUBSYSTEM` instead.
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

    /// Removes the key `name`, such as `subsys`, from `items`, and returns its value. If the key is
    /// repeated, its last value counts.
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

    /// Stores `items` below `prefix`, such as `logging.logger_subsys.QUORUM`. `path` is the
    /// section's path in the file. If a key is repeated, its first value counts.
    fn set_items(&mut self, prefix: &str, path: &str) -> Result<(), Rejection> {
        for (name, value) in std::mem::take(&mut self.items).into_iter().rev() {
            let place = self.parsed.places.get(&format!("{path}.{name}")).cloned();
            self.set(&format!("{prefix}.{name}"), value, place.as_ref())?;
        }
        Ok(())
    }
}
