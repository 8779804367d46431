//! Implements the backend with simulated nodes, whose daemons answer programs only when the event
//! loop serves them.

use std::io;
use std::time::{Duration, SystemTime};

use quorate_cluster::Cluster;
use quorate_cluster::player::{ScenarioPlayer, new_cluster, set_up};
use quorate_control_protocol::{ClusterName, base};
use quorate_daemon::{DaemonError, SimDaemons};
use quorate_ipc::server::Server;
use quorate_machines::Machine;
use quorate_proto::CsError;
use quorate_scenario::fault::Call;
use quorate_scenario::message::{Connection, Refusal};
use quorate_scenario::{ClusterEvent, NodeId, Nodes, Operation, Scenario, Schedule};
use quorate_schedule::{
    Influence, LinuxThreads, Pace, Processes, Release, Scheduler, Seeded, process,
};

use super::{Backend, Change, PendingWork};
use crate::error::{DriverError, Result};
use crate::run_state::RunState;

/// The default backend: a model of the cluster inside this process, with the daemons to which
/// programs connect.
#[derive(Debug)]
pub struct Simulated(pub SimDaemons);

impl Simulated {
    /// Creates the nodes of a scenario, with corosync not yet started, and the cluster's directory.
    /// Without `name`, a new name is chosen for the directory.
    pub fn new(scenario: &Scenario, name: Option<&ClusterName>) -> Result<Self> {
        let cluster = new_cluster(scenario);
        Ok(Self(match name {
            Some(name) => SimDaemons::named(cluster, &base(), &name.server_name())?,
            None => SimDaemons::new(cluster, &base())?,
        }))
    }

    /// Calls `change` on the simulated cluster. Before the daemons send the results to programs, it
    /// updates the log, the clocks and the disks in `run`. Afterwards it checks the scenario's
    /// expectations about events and connections.
    fn apply<'a, R>(
        &mut self,
        run: &mut RunState<'a>,
        change: impl FnOnce(&mut Cluster, &mut ScenarioPlayer<'a>) -> R,
    ) -> Result<R> {
        let result = self.0.with_cluster(|cluster| {
            let was_changing = !cluster.is_stable();
            run.player.observe(cluster);
            let result = change(cluster, &mut run.player);
            run.player.observe(cluster);
            if was_changing {
                run.settling.changed(cluster.now());
            }
            run.after_change(cluster);
            result
        })?;
        let now = self.0.cluster().now();
        if run.scheduler.is_in_lockstep() {
            // Hand the new replies and events to the scheduler, which decides when each is
            // delivered.
            for output in self.0.take_outputs() {
                run.scheduler.hold(output.held, output.at, output.sender);
            }
        }
        if run.player.expects_events() {
            run.player.check_events(now, &self.0.client_trace());
        }
        let connected = || self.0.clients().iter().map(|client| client.node).collect();
        run.player.check_connections(now, connected);
        run.log_new_checks(now);
        Ok(result)
    }

    /// Changes the cluster from outside, as a step does. Beyond `apply`, this restarts the
    /// programs' time to settle, and tells the scheduler that any thread may have been woken.
    fn disturb<'a, R>(
        &mut self,
        run: &mut RunState<'a>,
        change: impl FnOnce(&mut Cluster, &mut ScenarioPlayer<'a>) -> R,
    ) -> Result<R> {
        let result = self.apply(run, change)?;
        run.settling.changed(self.0.cluster().now());
        run.scheduler.note(Influence::Disturbed);
        Ok(result)
    }

    /// Brings the log, the programs' clocks and disks, and the scenario's expectations up to date
    /// after requests of programs, which may have changed the cluster.
    fn follow_programs(&mut self, run: &mut RunState<'_>) -> Result<()> {
        // The change is empty, because only the updates around it are needed.
        self.apply(run, |_, _| ())
    }
}

impl Backend for Simulated {
    fn nodes(&self) -> &dyn Nodes {
        self.0.cluster()
    }

    fn server(&self) -> &Server {
        self.0.server()
    }

    fn wait(&mut self, timeout: Option<Duration>) -> Result<bool> {
        Ok(self.0.wait(timeout)?)
    }

    fn scheduler(&self, scenario: &Scenario, pace: Pace) -> io::Result<Scheduler> {
        let lockstep =
            (scenario.schedule.is_seeded() && pace == Pace::Idle).then_some(scenario.seed);
        let directory = self.server().runtime_dir();
        let has_stalls = scenario.schedule == Schedule::SeededWithStalls;
        let seeded = lockstep.map(|seed| Seeded {
            seed,
            has_stalls,
            has_slow_children: scenario.has_slow_children,
        });
        let threads = LinuxThreads::new(directory, pace, scenario.date, seeded)?;
        Ok(Scheduler::new(pace, Box::new(threads), lockstep))
    }

    fn start(&mut self, run: &mut RunState<'_>) -> Result<()> {
        let scenario = run.scenario;
        if scenario.expects_events() {
            self.0.trace_clients();
        }
        self.0.watch_sdk_calls(scenario.watched_sdk_calls())?;
        if run.scheduler.is_in_lockstep() {
            self.0.begin_lockstep();
        }
        if let Some(fd) = run.scheduler.fd() {
            let watched = self.server().watch_unreported(fd);
            watched.map_err(DaemonError::from)?;
        }
        self.0
            .set_date(scenario.date.unwrap_or_else(SystemTime::now));
        set_up(scenario, |change| {
            // The outer error is that of the daemons, and the inner that of the operation.
            Ok(self.disturb(run, |cluster, _| change(cluster))??)
        })
    }

    fn pending_work(&self) -> PendingWork {
        let cluster = self.0.cluster();
        let is_idle = cluster.is_idle();
        PendingWork {
            event: cluster.next_event_at(),
            is_event_awaited: !is_idle || self.0.awaits_tick(),
            is_stable: is_idle || cluster.is_stable(),
            has_traffic: !is_idle,
            delayed_until: self.0.delayed_until(),
        }
    }

    fn change(&mut self, run: &mut RunState<'_>, change: Change) -> Result<()> {
        if matches!(change, Change::Step | Change::WholeStep) {
            self.0.note_read_events();
        }
        match change {
            Change::Event => self.apply(run, |cluster, _| _ = cluster.run_event()),
            Change::Until(time) => self.apply(run, |cluster, _| cluster.run_until(time)),
            Change::Step => self.disturb(run, |cluster, player| player.start_step(cluster)),
            Change::WholeStep => self.disturb(run, |cluster, player| player.run_step(cluster)),
        }
    }

    fn operate(
        &mut self,
        run: &mut RunState<'_>,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>> {
        self.disturb(run, |cluster, _| {
            cluster.apply(operation).map_err(Refusal::from)
        })
    }

    fn connections(&self) -> Vec<Connection> {
        let clients = self.0.clients().into_iter();
        let connections = clients.map(|client| Connection {
            node: client.node.0,
            service: client.service.name().to_owned(),
            process: client.pid,
            program: process::name(client.pid),
        });
        connections.collect()
    }

    fn shares_network(&self) -> bool {
        true
    }

    fn follow_power_off(&self, machine: &mut Machine) -> io::Result<()> {
        machine.power_off()
    }

    fn daemon_logs(&self) -> Vec<(String, Vec<u8>)> {
        Vec::new()
    }

    fn serves_since(&self, node: NodeId) -> Option<Duration> {
        self.0.ready_since(node)
    }

    fn is_starting(&self, node: NodeId) -> bool {
        self.0.cluster().engine(node).is_some() && self.0.ready_since(node).is_none()
    }

    fn daemons(&mut self) -> Option<&mut SimDaemons> {
        Some(&mut self.0)
    }

    fn processes(&self) -> Processes {
        Processes {
            connected: self.0.clients().iter().map(|client| client.pid).collect(),
            refused: self.0.refused_processes(),
            ..Processes::default()
        }
    }

    fn receive_input(&mut self) -> Result<bool> {
        Ok(self.0.receive_input()?)
    }

    fn serve(&mut self, run: &mut RunState<'_>) -> Result<bool> {
        // A step with `on_call` runs before the call that triggers it is served.
        let on_call = |cluster: &mut Cluster, call: &Call| {
            if run.player.on_call(cluster, call) {
                run.player.run_step(cluster);
                run.settling.changed(cluster.now());
                run.after_change(cluster);
            }
            Ok::<_, DriverError>(())
        };
        let has_served = self.0.serve_with(Some(Duration::ZERO), on_call)?;
        // If a node that was slow to start now accepts connections, the programs get their time to
        // settle again.
        let has_become_ready = self.0.take_readiness();
        if has_become_ready {
            run.settling.changed(self.0.cluster().now());
        }
        if has_served {
            self.follow_programs(run)?;
        }
        Ok(has_served)
    }

    fn count_program_event(
        &mut self,
        run: &mut RunState<'_>,
        node: NodeId,
        event: ClusterEvent,
    ) -> Result<()> {
        self.apply(run, |cluster, _| cluster.count_program_event(node, event))
    }

    fn take_woken(&mut self) -> Option<u32> {
        self.0.take_woken()
    }

    fn release(&mut self, run: &mut RunState<'_>, release: &Release) -> Result<()> {
        run.scheduler.note(Influence::Woke(release.process));
        for &conn in &release.outputs {
            self.0.release(conn);
        }
        // Sending a reply can trigger a configured fault, which changes the cluster.
        self.follow_programs(run)
    }

    fn take_activity(&mut self) -> bool {
        self.0.take_activity()
    }

    fn throttle_busy_loops(&mut self, is_skipping: bool) {
        self.0.throttle_busy_loops(is_skipping);
    }
}
