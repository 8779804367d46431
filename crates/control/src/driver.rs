//! The simulation driver: a cluster with its scenario, its programs, its clock and its log.
//!
//! `quorate run` and the [cluster server](crate::ClusterServer) are loops around [`Driver::turn`] and
//! [`Driver::wait`].

use std::collections::BTreeSet;
use std::fmt;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use quorate_ipc::server::Shortage;
use quorate_proto::CsError;
use quorate_scenario::message::{Connection, Refusal};
use quorate_scenario::{Coverage, Nodes, Operation, RealNodes};
use quorate_sim::daemon::{ClientProcess, DaemonError, SimDaemons};
use quorate_sim::fault::Call;
use quorate_sim::scenario::{Check, CheckCommand, CommandResult, Player, Report, Scenario, set_up};
use quorate_sim::{Cluster, LogEvent, OperationError, Record};
use thiserror::Error;

use crate::attached::Attached;
use crate::idle_detector::IdleDetector;
use crate::process;
use crate::programs::NodePrograms;
use crate::real_time::RealTimeNotice;
use crate::real_timers::RealTimers;
use crate::settle::Settling;
use crate::stall::Stall;
use crate::virtual_clock::{Activity, VirtualClock};

/// The maximum interval between examinations of running programs.
pub const IDLE_POLL: Duration = Duration::from_millis(1);

/// The first interval. A program usually sends its next request earlier.
pub(crate) const FIRST_IDLE_POLL: Duration = Duration::from_micros(30);

/// Events of the cluster that are run before programs and control clients are served again.
pub(crate) const BATCH: usize = 1000;

/// How virtual time passes.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Pace {
    /// With real time, multiplied by this factor (more than 0).
    Real(f64),
    /// Stops while a program runs, and skips to the next event or to the next deadline of a program once every
    /// program is blocked. Programs run in virtual time.
    Idle,
    /// Only when a control client requests it.
    Manual,
}

/// Why a simulation cannot continue. Neither programs nor control clients can cause this.
#[derive(Debug, Error)]
pub enum DriverError {
    /// The sockets of the nodes, or waiting for them, failed.
    #[error(transparent)]
    Daemon(#[from] DaemonError),
    /// The nodes cannot be started.
    #[error(transparent)]
    Operation(#[from] OperationError),
    /// The control socket or the server's thread failed.
    #[error(transparent)]
    System(#[from] std::io::Error),
}

/// Receives the events of the cluster before the programs do. An error says why a log is incomplete.
pub type EventLog<'a> = Box<dyn FnMut(&[Record]) -> Result<(), String> + 'a>;

/// The daemons of a cluster, all down.
#[derive(Debug)]
pub struct Daemons {
    /// They have the cluster's directory.
    pub simulated: SimDaemons,
    /// If there are real ones, the simulated ones stay down.
    pub real: Option<Box<dyn RealNodes>>,
}

impl From<SimDaemons> for Daemons {
    fn from(simulated: SimDaemons) -> Self {
        Self {
            simulated,
            real: None,
        }
    }
}

/// A cluster with its scenario, its programs and its clock.
pub struct Driver<'a> {
    /// Killed before the daemons end.
    pub(crate) attached: Attached,
    pub(crate) daemons: SimDaemons,
    pub(crate) real: Option<Box<dyn RealNodes>>,
    pub(crate) player: Player<'a>,
    pub(crate) pace: Pace,
    log: EventLog<'a>,
    log_error: Option<String>,
    /// The number of the player's checks that the log has.
    checks_logged: usize,
    pub(crate) idle: IdleDetector,
    pub(crate) real_timers: RealTimers,
    /// The clock of the programs, unless they run in real time.
    pub(crate) clock: Option<VirtualClock>,
    pub(crate) settling: Settling,
    pub(crate) stall: Stall,
    /// See [`Self::pause_at`].
    pub(crate) pause: Option<Duration>,
    /// Whether the last turn found all programs blocked, and left them so.
    pub(crate) is_stopped: bool,
    /// Whether the caller has had the opportunity to end programs that have settled, since they last did anything.
    pub(crate) reported_settled: bool,
    /// Programs that other processes have started on a node.
    pub(crate) served: BTreeSet<u32>,
    /// Processes that make virtual time advance with real time, the reasons, and messages about them.
    pub(crate) real_time_programs: BTreeSet<u32>,
    /// Whether a notice has named a full queue.
    has_overflowed: bool,
    pub(crate) real_time_notices: BTreeSet<RealTimeNotice>,
    pub(crate) notices: Vec<String>,
    /// Whether virtual time currently advances with real time because of them.
    pub(crate) in_real_time: bool,
    /// The result of the last [`Self::wait`].
    pub(crate) is_watched_readable: bool,
    /// The time until programs are examined again.
    pub(crate) idle_poll: Duration,
    /// A moment in real time, and the virtual time that it corresponds to.
    pub(crate) anchor: (Instant, Duration),
    pub(crate) programs: NodePrograms,
    /// With [`Pace::Idle`]: the time that a control client waits for, and whether one waits until all is idle.
    pub(crate) limit: Option<Duration>,
    pub(crate) stops_when_idle: bool,
}

impl fmt::Debug for Driver<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let driver = &mut f.debug_struct("Driver");
        driver.field("pace", &self.pace).finish_non_exhaustive()
    }
}

impl<'a> Driver<'a> {
    /// Starts the nodes as the scenario says. Virtual time passes until they have formed a cluster.
    ///
    /// # Errors
    ///
    /// If the configuration is contradictory, or the system refuses sockets.
    pub fn start(
        daemons: impl Into<Daemons>,
        scenario: &'a Scenario,
        pace: Pace,
        log: EventLog<'a>,
    ) -> Result<Self, DriverError> {
        let Daemons {
            simulated: mut daemons,
            real,
        } = daemons.into();
        let pace = real.as_ref().map_or(pace, |_| Pace::Real(1.0));
        if scenario.expects_events() {
            daemons.trace_clients();
        }
        let anchor = (Instant::now(), daemons.cluster().now());
        let seed = (scenario.seeded && pace == Pace::Idle).then_some(scenario.seed);
        if let Some(seed) = seed {
            daemons.schedule_by(seed);
        }
        daemons.set_date(scenario.date.unwrap_or_else(std::time::SystemTime::now));
        let clock = match pace {
            Pace::Real(_) => None,
            Pace::Idle | Pace::Manual => {
                let directory = daemons.server().runtime_dir();
                let clock = VirtualClock::create(directory, scenario.date, anchor.1, seed)?;
                let watched = daemons.server().watch_unreported(clock.fd());
                watched.map_err(DaemonError::from)?;
                Some(clock)
            }
        };
        let mut driver = Self {
            attached: Attached::default(),
            daemons,
            real: None,
            player: Player::new(scenario),
            pace,
            log,
            log_error: None,
            checks_logged: 0,
            idle: IdleDetector::new(),
            real_timers: RealTimers::default(),
            clock,
            settling: Settling::new(scenario.settle),
            stall: Stall::default(),
            pause: None,
            is_stopped: false,
            reported_settled: false,
            served: BTreeSet::new(),
            real_time_programs: BTreeSet::new(),
            has_overflowed: false,
            real_time_notices: BTreeSet::new(),
            notices: Vec::new(),
            in_real_time: false,
            is_watched_readable: true,
            idle_poll: FIRST_IDLE_POLL,
            anchor,
            programs: NodePrograms::default(),
            limit: None,
            stops_when_idle: false,
        };
        match real {
            Some(real) => driver.set_up_real(real, scenario)?,
            None => set_up(scenario, |change| {
                Ok::<_, DriverError>(driver.with_cluster(|cluster, _| change(cluster))??)
            })?,
        }
        driver.player.begin(driver.daemons.cluster().now());
        driver.set_anchor();
        Ok(driver)
    }

    /// The simulated daemons.
    #[must_use]
    pub fn daemons(&self) -> &SimDaemons {
        &self.daemons
    }

    /// The simulated cluster.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        self.daemons.cluster()
    }

    /// The scenario's progress.
    #[must_use]
    pub fn player(&self) -> &Player<'a> {
        &self.player
    }

    /// How virtual time passes.
    #[must_use]
    pub fn pace(&self) -> Pace {
        self.pace
    }

    /// Why the event log is incomplete, if it is.
    #[must_use]
    pub fn log_error(&self) -> Option<&str> {
        self.log_error.as_deref()
    }

    /// What the machine lacks, if programs have failed to connect or cannot be examined because of it.
    #[must_use]
    pub fn shortage(&self) -> Option<&Shortage> {
        self.daemons
            .server()
            .shortage()
            .or(self.idle.shortage.as_ref())
    }

    /// New messages to the user: about programs that do not run in virtual time, one for each, and about a full queue.
    pub fn take_notices(&mut self) -> Vec<String> {
        if let Some(overflow) = self.daemons.overflow().filter(|_| !self.has_overflowed) {
            self.notices.push(overflow.to_string());
            self.has_overflowed = true;
        }
        std::mem::take(&mut self.notices)
    }

    /// The programs that have run in real time, and why.
    #[must_use]
    pub fn real_time_programs(&self) -> Vec<RealTimeNotice> {
        self.real_time_notices.iter().cloned().collect()
    }

    /// Records [activities](Self::take_activities) from now on.
    pub fn record_activities(&mut self) {
        if let Some(clock) = &mut self.clock {
            clock.activities.get_or_insert_default();
        }
    }

    /// What programs have done, if that is recorded.
    pub fn take_activities(&mut self) -> Vec<Activity> {
        let clock = self.clock.as_mut();
        clock
            .and_then(|clock| clock.activities.take())
            .unwrap_or_default()
    }

    /// Blocks until a program sends something, a watched descriptor is readable (returns whether that
    /// may be so), or the timeout expires.
    ///
    /// # Errors
    ///
    /// If the system refuses to wait.
    pub fn wait(&mut self, timeout: Option<Duration>) -> Result<bool, DriverError> {
        self.is_watched_readable = self.daemons.wait(timeout)?;
        Ok(self.is_watched_readable)
    }

    /// Makes [`wait`](Self::wait) return when this descriptor is readable, until it is closed.
    ///
    /// # Errors
    ///
    /// If the system cannot watch it.
    pub fn watch_fd(&self, fd: BorrowedFd<'_>) -> Result<(), DriverError> {
        Ok(self.daemons.watch_fd(fd)?)
    }

    /// Answers the requests of programs; returns whether there were any. Steps that wait for a call
    /// run before the call is served.
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn serve(&mut self) -> Result<bool, DriverError> {
        if self.is_in_lockstep() {
            self.daemons.is_ready()?;
        }
        self.serve_requests()
    }

    /// Registers and removes the waits of programs; returns whether there were any.
    pub(crate) fn serve_clock(&mut self) -> Result<bool, DriverError> {
        let changed = self.clock.as_mut().map_or(Ok(false), VirtualClock::serve)?;
        if changed {
            self.idle.waits_changed();
            self.reported_settled = false;
        }
        Ok(changed)
    }

    /// As [`Self::serve`]; in lockstep, those that the last wait has found.
    pub(crate) fn serve_requests(&mut self) -> Result<bool, DriverError> {
        let (player, log, log_error) = (&mut self.player, &mut self.log, &mut self.log_error);
        let (clock, settling) = (&mut self.clock, &mut self.settling);
        let on_call = |cluster: &mut Cluster, call: &Call| {
            if player.on_call(cluster, call) {
                player.run_step(cluster);
                self.programs.take(cluster.take_program_actions());
                settling.changed(cluster.now());
                write(log, log_error, &cluster.take_log());
                if let Some(clock) = clock {
                    clock.set(cluster.now())?;
                }
            }
            Ok::<_, DriverError>(())
        };
        let served = self.daemons.serve_with(Some(Duration::ZERO), on_call)?;
        if served {
            self.reported_settled = false;
            self.apply(|_, _| ())?;
        }
        Ok(served)
    }

    /// Changes the cluster. Its events are logged before programs receive them.
    ///
    /// # Errors
    ///
    /// If the system refuses sockets.
    pub fn with_cluster<R>(
        &mut self,
        change: impl FnOnce(&mut Cluster, &mut Player<'a>) -> R,
    ) -> Result<R, DriverError> {
        (self.reported_settled, self.is_stopped) = (false, false);
        let result = self.apply(change)?;
        self.settling.changed(self.cluster().now());
        Ok(result)
    }

    /// Runs an operation beside the scenario. Returns the answer of votequorum, if it is a request to that.
    ///
    /// # Errors
    ///
    /// If the system refuses sockets.
    pub fn operate(
        &mut self,
        operation: &Operation,
    ) -> Result<Result<CsError, Refusal>, DriverError> {
        match self.is_real() {
            true => self.operate_real(operation),
            false => self.with_cluster(|cluster, _| cluster.apply(operation)),
        }
    }

    /// See [`Player::expect_interference`].
    pub fn expect_interference(&mut self) {
        self.player.expect_interference();
    }

    pub(crate) fn apply<R>(
        &mut self,
        change: impl FnOnce(&mut Cluster, &mut Player<'a>) -> R,
    ) -> Result<R, DriverError> {
        let (player, log, log_error) = (&mut self.player, &mut self.log, &mut self.log_error);
        let (clock, settling) = (&mut self.clock, &mut self.settling);
        let result = self.daemons.with_cluster(|cluster| {
            let is_changing = !cluster.is_stable();
            player.observe(cluster);
            let result = change(cluster, player);
            player.observe(cluster);
            self.programs.take(cluster.take_program_actions());
            if self.real.is_none() {
                player.verify_if_idle(cluster);
            }
            if is_changing {
                settling.changed(cluster.now());
            }
            write(log, log_error, &cluster.take_log());
            // Before a program receives what has happened at this time.
            let set = clock.as_mut().map(|clock| clock.set(cluster.now()));
            set.unwrap_or(Ok(())).map(|()| result)
        })??;
        if self.player.expects_events() {
            let trace = self.daemons.client_trace();
            self.player
                .check_events(self.daemons.cluster().now(), &trace);
        }
        self.check_connections();
        self.log_new_checks();
        Ok(result)
    }

    /// Continues a scenario that waits for a program to connect.
    fn check_connections(&mut self) {
        if self.player.expects_connection() {
            let clients = self.daemons.clients().into_iter();
            let nodes = clients.map(|client| client.node).collect();
            self.player.connected(self.daemons.cluster().now(), &nodes);
        }
    }

    /// The processes that have connected since the last call, if the daemons record them.
    pub fn take_new_processes(&mut self) -> Vec<u32> {
        let new = self.daemons.take_new_processes();
        let at = self.cluster().now();
        if let Some(activities) = self
            .clock
            .as_mut()
            .and_then(|clock| clock.activities.as_mut())
        {
            activities.extend(new.iter().map(|&process| Activity {
                at,
                program: process::name(process),
                waits_until: None,
            }));
        }
        new
    }

    /// How the recorded processes have used each service.
    pub fn client_processes(&mut self) -> Vec<ClientProcess> {
        // A program that wakes up by the clock may read the messages since the last change then.
        let since = self.next_deadline().map(|_| self.settling.changed_at());
        self.daemons
            .client_processes(since.unwrap_or(Duration::MAX))
    }

    /// The command that the caller has to run now, if the scenario has one. The caller passes its result to
    /// [`command_ended`](Self::command_ended).
    pub fn start_command(&mut self) -> Option<&'a CheckCommand> {
        if self.is_in_lockstep() && !self.is_stopped {
            return None;
        }
        self.player.start_command(self.daemons.cluster().now())
    }

    /// Takes the result of the command.
    pub fn command_ended(&mut self, result: CommandResult) {
        let now = self.cluster().now();
        self.player.command_ended(now, result);
        self.log_new_checks();
    }

    pub(crate) fn log_new_checks(&mut self) {
        let new = self.player.checks().get(self.checks_logged..);
        let new = new.unwrap_or_default().to_vec();
        self.checks_logged += new.len();
        self.log_checks(&new);
    }

    /// Writes checks to the event log: those that failed, and the commands that examined a program.
    pub fn log_checks(&mut self, checks: &[Check]) {
        let at = self.cluster().now();
        let logged = checks.iter();
        let logged = logged.filter(|check| check.failure.is_some() || check.command.is_some());
        let event = |check: &Check| LogEvent::Check {
            check: check.name.clone(),
            failure: check.failure.clone(),
            output: check
                .failure
                .as_ref()
                .and(check.command.as_ref())
                .map(|command| command.output.clone()),
        };
        let records: Vec<Record> = logged
            .map(|check| Record {
                at,
                node: None,
                event: event(check),
            })
            .collect();
        if !records.is_empty() {
            self.write_log(&records);
        }
    }

    pub(crate) fn write_log(&mut self, records: &[Record]) {
        write(&mut self.log, &mut self.log_error, records);
    }

    /// The results of the scenario, given the exit status of the program.
    #[must_use]
    pub fn report(&mut self, exit_code: Option<i32>) -> Report {
        let trace = self.daemons.client_trace();
        let mut player = self.player.clone();
        player.check_final_events(self.cluster().now(), &trace);
        player.finish_on(self.cluster(), self.nodes(), exit_code)
    }

    /// What has reached the programs so far, without the operations.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        Coverage {
            triggers: self.player.triggers().clone(),
            ..self.daemons.coverage()
        }
    }

    /// The connections of programs.
    pub(crate) fn connections(&self) -> Vec<Connection> {
        let simulated = self.daemons.clients().into_iter().map(|client| Connection {
            node: client.node.0,
            service: client.service.name().to_owned(),
            process: client.pid,
            program: process::name(client.pid),
        });
        simulated
            .chain(self.real.iter().flat_map(|real| real.connections()))
            .collect()
    }

    /// Connected processes, without some.
    pub(crate) fn connected_processes(&self, except: &[u32]) -> Vec<u32> {
        let clients = self.daemons.clients().into_iter();
        let processes = clients.map(|client| client.pid);
        let mut processes: Vec<u32> = processes.filter(|pid| !except.contains(pid)).collect();
        processes.sort_unstable();
        processes.dedup();
        processes
    }
}

fn write(log: &mut EventLog<'_>, log_error: &mut Option<String>, records: &[Record]) {
    if let Err(error) = log(records) {
        log_error.get_or_insert(error);
    }
}
