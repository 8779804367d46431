//! The programs that run in the cluster, each with a [`quorate launch`](crate::launch) as its parent.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_engine::NodeId;

use super::arguments::Command;
use super::exit_status::ProgramExit;
use super::program_output::ProgramOutput;
use crate::environment;
use crate::launch::{self, LAUNCH, SELF};
use quorate_control::process::{ancestors, children, with_descendants};

#[derive(Debug)]
struct Program {
    node: NodeId,
    name: String,
    /// Its `quorate launch`.
    child: Child,
    /// The processes that have received SIGTERM.
    terminated: BTreeSet<u32>,
    /// Its exit status and the virtual time.
    ended: Option<(ExitStatus, Duration)>,
    /// It was killed because its node was powered off.
    killed: bool,
}

/// A program and its state.
#[derive(Debug)]
pub(super) struct Summary<'a> {
    pub(super) node: NodeId,
    pub(super) name: &'a str,
    pub(super) runs: bool,
    pub(super) failed: bool,
    /// It was killed because its node was powered off.
    pub(super) killed: bool,
}

/// All programs, the main one first. Killed when dropped.
#[derive(Debug, Default)]
pub(super) struct Programs(Vec<Program>);

impl Programs {
    /// Starts a program on the node of `run_dir`.
    pub(super) fn start(
        &mut self,
        command: &Command,
        run_dir: &Path,
        output: Option<&RefCell<ProgramOutput>>,
    ) -> io::Result<()> {
        let variables = environment::of_program(run_dir).map_err(io::Error::other)?;
        let mut launch = launch::command(Some(command.node.0), &variables, &command.words);
        let name = command.words.first().map(|word| word.to_string_lossy());
        let name = name.unwrap_or_default().into_owned();
        if let Some(output) = output {
            let program = format!("node {}: {name}", command.node);
            let [stdout, stderr] = output.borrow_mut().add(program)?;
            launch.stdout(stdout).stderr(stderr);
        }
        let child = launch.spawn()?;
        self.0.push(Program {
            node: command.node,
            name,
            child,
            terminated: BTreeSet::new(),
            ended: None,
            killed: false,
        });
        Ok(())
    }

    /// The number of the program that a running process belongs to.
    pub(super) fn program_of(&self, process: u32) -> Option<usize> {
        let ancestors = ancestors(process);
        let mut programs = self.0.iter();
        programs.position(|program| ancestors.contains(&program.child.id()))
    }

    pub(super) fn summaries(&self) -> impl Iterator<Item = Summary<'_>> {
        self.0.iter().map(|program| Summary {
            node: program.node,
            name: &program.name,
            runs: program.ended.is_none(),
            failed: program.ended.is_some_and(|(status, _)| !status.success()),
            killed: program.killed,
        })
    }

    /// Whether there are programs.
    pub(super) fn any(&self) -> bool {
        !self.0.is_empty()
    }

    /// Collects exit statuses, at this virtual time. Returns that of the main program.
    pub(super) fn reap(&mut self, at: Duration) -> io::Result<Option<ExitStatus>> {
        for program in self.0.iter_mut().filter(|program| program.ended.is_none()) {
            program.ended = program.child.try_wait()?.map(|status| (status, at));
        }
        let ended = self.0.first().and_then(|main| main.ended);
        Ok(ended.map(|(status, _)| status))
    }

    /// Sends a signal to all running programs.
    pub(super) fn signal(&self, signal: Signal) {
        self.running().for_each(|launch| send(launch, signal));
    }

    /// Kills the programs on a node with their descendants.
    pub(super) fn kill_on(&mut self, node: NodeId) {
        let here = |program: &&mut Program| program.node == node && program.ended.is_none();
        for program in self.0.iter_mut().filter(here) {
            program.killed = true;
            let launch = program.child.id();
            for process in with_descendants([launch]).split_off(1) {
                send(process, Signal::SIGKILL);
            }
            // It kills what was started meanwhile.
            send(launch, launch::KILL);
        }
    }

    /// Kills all programs with their descendants.
    pub(super) fn kill(&self) {
        self.running().for_each(|launch| send(launch, launch::KILL));
    }

    /// Sends SIGTERM to the next process that has to end, if there is one. The order can be repeated: program by
    /// program, the main one first. In each of them first to the processes that `connected` to corosync, or else
    /// to the one that was started; not to their helpers, which they end themselves. Wrappers that remain
    /// are next.
    pub(super) fn terminate_next(&mut self, connected: &BTreeSet<u32>) {
        for program in self.0.iter_mut().filter(|program| program.ended.is_none()) {
            let launch = program.child.id();
            let started = children(launch);
            let (mut found, mut next) = (Vec::new(), started.clone());
            while let Some(process) = next.pop() {
                match connected.contains(&process) {
                    true => found.push(first_of_program(process, launch)),
                    false => next.extend(children(process)),
                }
            }
            let mut found = if found.is_empty() { started } else { found };
            found.sort_unstable();
            let new = found.into_iter().find(|id| program.terminated.insert(*id));
            if let Some(process) = new {
                return send(process, Signal::SIGTERM);
            }
        }
    }

    /// Waits until each program has been executed, or has failed to be.
    pub(super) fn wait_launched(&mut self, at: Duration) -> io::Result<()> {
        let launch = format!("{SELF}\0{LAUNCH}\0");
        let own = std::fs::metadata(SELF)?;
        let launches = |pid: u32| match std::fs::metadata(format!("/proc/{pid}/exe")) {
            Ok(file) if (file.dev(), file.ino()) == (own.dev(), own.ino()) => {
                let words = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
                // Empty during execve.
                words.is_empty() || words.starts_with(launch.as_bytes())
            }
            Ok(_) => false,
            // A process that is exiting has no executable.
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        loop {
            self.reap(at)?;
            let starts = |program: u32| {
                let children = children(program);
                children.is_empty() || children.into_iter().any(launches)
            };
            if !self.running().any(starts) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// The exits of all programs, the main one first; none if that is still running.
    pub(super) fn exits(&self) -> Vec<ProgramExit> {
        let exit = |program: &Program| ProgramExit {
            node: program.node,
            program: program.name.clone(),
            status: program.ended,
            killed: program.killed,
        };
        match self.0.first() {
            Some(main) if main.ended.is_some() => self.0.iter().map(exit).collect(),
            _ => Vec::new(),
        }
    }

    /// The process ids of running programs, each of which has all of its program's processes as descendants.
    pub(super) fn running(&self) -> impl Iterator<Item = u32> {
        let running = self.0.iter().filter(|program| program.ended.is_none());
        running.map(|program| program.child.id())
    }
}

impl Drop for Programs {
    fn drop(&mut self) {
        self.kill();
        for program in &mut self.0 {
            // It was killed, or its status has been collected.
            let _ = program.child.wait();
        }
        // Those of a launch process that was killed itself.
        for process in with_descendants([std::process::id()]).split_off(1) {
            send(process, Signal::SIGKILL);
        }
    }
}

/// The process may have ended.
fn send(process: u32, signal: Signal) {
    let _ = kill(Pid::from_raw(process as i32), signal);
}

/// The first of the ancestors below `launch` that run the same executable: a program may connect to corosync in
/// a child process.
fn first_of_program(process: u32, launch: u32) -> u32 {
    let executable = |id: u32| std::fs::read_link(format!("/proc/{id}/exe")).ok();
    let own: Option<PathBuf> = executable(process);
    let ancestors = ancestors(process).into_iter();
    let ancestors = ancestors.take_while(|&id| id != launch);
    let same = ancestors.take_while(|&id| own.is_some() && executable(id) == own);
    same.last().unwrap_or(process)
}
