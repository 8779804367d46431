//! Forwards the output of programs, and keeps the end of each program's output for reports.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, PipeReader, Read as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use quorate_event_loop::Testbed;
use quorate_scenario::NodeId;
use quorate_scenario::log::{LogEvent, Record};

use crate::stdout_relay::are_streams_merged;
use crate::tail::Tail;

/// The maximum length of the output of a program or a check in reports, in bytes.
pub(crate) const MAX_REPORTED: usize = 10_000;

/// The most bytes of a program's output that are buffered until a line is complete. A longer line
/// is printed in parts.
const MAX_UNLABELLED: usize = 1 << 20;

/// The most bytes that are read from a pipe at once, and that `Mode::Excerpted` keeps of one line.
const BLOCK: usize = 64 << 10;

/// How many of the last bytes of a run's output a search keeps.
pub const MAX_SEARCH_OUTPUT: usize = 256 << 10;

/// How many bytes of output a search gets at once. It gets only the end of the rest.
const FLOOD: usize = 1 << 20;

/// The most bytes that one pass of the event loop reads from a pipe, which is more than that holds.
const MAX_AT_ONCE: usize = 8 << 20;

/// Prints a run's messages and the programs' output. The command `quorate` implements this trait,
/// and escapes and formats the text.
pub trait Console: std::fmt::Debug {
    /// Tells the user something about the run.
    fn report(&self, message: &str);

    /// Prints what a program has written, unchanged. An error closes the program's pipe.
    fn forward(&self, stream: Stream, bytes: &[u8]) -> io::Result<()>;

    /// Prints lines of programs with their time and node.
    fn print(&self, lines: &[Record]);
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    Output,
    Error,
}

/// Where the output of programs goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Programs write directly to the standard output and standard error of `quorate`.
    Inherited,
    /// Programs write to pipes, so that a report can quote their output. `quorate` forwards the
    /// output unchanged.
    Forwarded,
    /// The output is forwarded unchanged, and each line also goes to the event log. A search shows
    /// those lines in the timeline of a find.
    Logged,
    /// As `Logged`, but a line is cut at 64 KiB. That suits a run whose log nobody reads but the
    /// search, which quotes only the beginning of a line.
    Excerpted,
    /// Each line goes to standard output with its node and virtual time, and to the log. A
    /// program's two streams share one pipe, which keeps their order.
    Labelled,
}

/// Reads the output of all programs from pipes, passes it on as the `Mode` says, and keeps the end
/// for reports.
#[derive(Debug)]
pub(crate) struct ProgramOutput {
    mode: Mode,
    pub(crate) console: &'static dyn Console,
    pipes: Vec<Pipe>,
    buffer: Vec<u8>,
    forwarder: Forwarder,
    /// The output that is kept of each program, by the program's index in the supervisor.
    programs: BTreeMap<usize, Printed>,
}

/// The reading end of a program's standard output or standard error.
#[derive(Debug)]
struct Pipe {
    file: PipeReader,
    program: usize,
    stream: Stream,
}

/// The stored output of one program, through all its restarts. `last` has the last bytes, which the
/// report of a failure quotes.
#[derive(Debug)]
struct Printed {
    node: NodeId,
    name: String,
    last: Tail,
    /// The output that has not yet been split into lines and labelled with its node and time.
    unlabelled: Vec<u8>,
    /// How many bytes at the end of `unlabelled` belong to a line that has not ended.
    unfinished: usize,
}

impl ProgramOutput {
    pub(crate) fn new(mode: Mode, console: &'static dyn Console) -> Self {
        Self {
            mode,
            console,
            pipes: Vec::new(),
            buffer: vec![0; BLOCK],
            forwarder: Forwarder {
                console,
                credit: if matches!(mode, Mode::Logged | Mode::Excerpted) {
                    FLOOD
                } else {
                    usize::MAX
                },
                held: Tail::new(MAX_SEARCH_OUTPUT, 0),
            },
            programs: BTreeMap::new(),
        }
    }

    /// Creates the pipes for one start of a program, and returns the writing ends for its standard
    /// output and standard error. `program` is its index in the supervisor. Returns `None` in the
    /// mode `Inherited`. New output wakes the event loop.
    pub(crate) fn add(
        &mut self,
        program: usize,
        (node, name): (NodeId, &str),
        testbed: &Testbed<'_>,
    ) -> io::Result<Option<[OwnedFd; 2]>> {
        // Creates a pipe and returns its writing end. Only the reading end is non-blocking, so that
        // a full pipe blocks the program but an empty one never blocks the event loop.
        let mut pipe = |stream| {
            let (reader, writer) = io::pipe()?;
            fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
            testbed.watch_fd(reader.as_fd()).map_err(io::Error::other)?;
            self.pipes.push(Pipe {
                file: reader,
                program,
                stream,
            });
            Ok::<_, io::Error>(OwnedFd::from(writer))
        };
        // Only a common pipe keeps the order of the two streams.
        let is_shared = match self.mode {
            Mode::Inherited => return Ok(None),
            Mode::Forwarded | Mode::Logged | Mode::Excerpted => are_streams_merged()?,
            Mode::Labelled => true,
        };
        let output = pipe(Stream::Output)?;
        let error = if is_shared {
            output.try_clone()?
        } else {
            pipe(Stream::Error)?
        };
        // A restarted program keeps the output of its earlier starts.
        self.programs.entry(program).or_insert_with(|| Printed {
            node,
            name: name.to_owned(),
            last: Tail::new(MAX_REPORTED, 0),
            unlabelled: Vec::new(),
            unfinished: 0,
        });
        Ok(Some([output, error]))
    }

    /// Passes on what programs have written to their pipes, unless the mode is `Labelled`.
    /// Call this before printing anything else, so that the order is the same as without pipes.
    pub(crate) fn forward(&mut self) {
        if self.mode != Mode::Labelled {
            self.read();
        }
    }

    fn read(&mut self) {
        // If forwarding fails, close the program's pipe. The program then gets SIGPIPE, as it would
        // without quorate in between.
        self.pipes.retain_mut(|pipe| {
            let printed = self.programs.get_mut(&pipe.program);
            printed.is_some_and(|printed| {
                pipe.read(&mut self.buffer, printed, self.mode, &mut self.forwarder)
                    .is_ok()
            })
        });
    }

    /// Reads the rest of an ended program's output, and completes its last line.
    pub(crate) fn close(&mut self, program: usize) {
        self.read();
        if let Some(printed) = self.programs.get_mut(&program)
            && printed.unfinished > 0
        {
            printed.add(b"\n", usize::MAX);
        }
    }

    /// Prints the programs' new output, and returns its complete lines for the event log, labelled
    /// with the virtual time `at`. The mode `Forwarded` yields none.
    pub(crate) fn take_lines(&mut self, at: Duration) -> Vec<Record> {
        self.read();
        let mut lines = Vec::new();
        for printed in self.programs.values_mut() {
            // Take the output up to its last newline, or all of it if one line has grown too long.
            if printed.unfinished > MAX_UNLABELLED {
                printed.unfinished = 0;
            }
            let complete = printed.unlabelled.len() - printed.unfinished;
            for line in String::from_utf8_lossy(&printed.unlabelled[..complete]).lines() {
                let event = LogEvent::Output {
                    program: printed.name.clone(),
                    text: line.to_owned(),
                };
                let node = Some(printed.node);
                lines.push(Record { at, node, event });
            }
            printed.unlabelled.drain(..complete);
        }
        if self.mode == Mode::Labelled {
            self.console.print(&lines);
        }
        lines
    }

    pub(crate) fn print_syslog(&self, lines: &[Record]) {
        if self.mode == Mode::Labelled {
            self.console.print(lines);
        } else {
            // Syslog messages go to standard error here, because standard output belongs to the
            // program.
            lines
                .iter()
                .for_each(|line| self.console.report(line.to_string().trim_start()));
        }
    }

    /// Passes on the end of a flood of output, and returns how many bytes before it are left out.
    pub(crate) fn end_flood(&mut self) -> u64 {
        let (cut, bytes) = self.forwarder.held.take();
        if !bytes.is_empty() {
            // The search may have ended.
            let _ = self.console.forward(Stream::Error, &bytes);
        }
        cut
    }

    /// Returns the end of a program's output, which is empty in the mode `Inherited`.
    pub(crate) fn last_of(&self, program: usize) -> String {
        self.programs
            .get(&program)
            .map_or_default(|it| it.last.to_string())
    }

    /// Returns the end of each program's output for the verdict, as one text with a heading such as
    /// `node 1: daemon:` for each program.
    pub(crate) fn last(&self) -> String {
        let printed = self
            .programs
            .values()
            .filter(|printed| !printed.last.is_empty());
        let describe = |printed: &Printed| {
            let text = printed.last.to_string();
            format!(
                "node {}: {}:\n{}\n",
                printed.node,
                printed.name,
                text.trim_end()
            )
        };
        printed.map(describe).collect()
    }
}

impl Printed {
    /// Adds `bytes` to `unlabelled`, but only so much of their first line that it stays within
    /// `longest`.
    fn add(&mut self, bytes: &[u8], longest: usize) {
        let room = longest.saturating_sub(self.unfinished);
        let is_end = |byte: &u8| *byte == b'\n';
        // `contains` is many times faster than a search for the position.
        if !bytes.contains(&b'\n') {
            let kept = &bytes[..bytes.len().min(room)];
            self.unlabelled.extend(kept);
            self.unfinished += kept.len();
            return;
        }
        let (first, rest) = bytes.split_at(bytes.iter().position(is_end).unwrap_or(0));
        self.unlabelled.extend(&first[..first.len().min(room)]);
        self.unlabelled.extend(rest);
        self.unfinished = rest.iter().rev().position(is_end).unwrap_or(0);
    }
}

/// Passes the programs' output on. A search shows only its end, so it gets no more than that of a
/// flood, when the run is over.
#[derive(Debug)]
struct Forwarder {
    console: &'static dyn Console,
    /// How many bytes may still be passed on at once.
    credit: usize,
    held: Tail,
}

impl Forwarder {
    fn forward(&mut self, stream: Stream, bytes: &[u8]) -> io::Result<()> {
        if self.credit == 0 {
            self.held.push(bytes);
            return Ok(());
        }
        self.credit = self.credit.saturating_sub(bytes.len());
        self.console.forward(stream, bytes)
    }
}

impl Pipe {
    /// Stores what the program has written to this pipe in `printed`, and forwards it unless `mode`
    /// is `Labelled`. Fails if the program has closed the pipe, or if the reader of quorate's own
    /// output has gone.
    fn read(
        &mut self,
        buffer: &mut [u8],
        printed: &mut Printed,
        mode: Mode,
        forwarder: &mut Forwarder,
    ) -> io::Result<()> {
        let mut total = 0;
        while printed.unlabelled.len() <= MAX_UNLABELLED && total < MAX_AT_ONCE {
            let bytes = match self.file.read(buffer) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(length) => &buffer[..length],
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            printed.last.push(bytes);
            match mode {
                Mode::Labelled | Mode::Logged => printed.add(bytes, usize::MAX),
                Mode::Excerpted => printed.add(bytes, BLOCK),
                Mode::Inherited | Mode::Forwarded => {}
            }
            if mode != Mode::Labelled {
                forwarder.forward(self.stream, bytes)?;
            }
            total += bytes.len();
        }
        Ok(())
    }
}
