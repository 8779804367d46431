//! `quorate watch`: shows the state of a cluster while it changes.
//!
//! A query can block for seconds if the daemon is stopped, and the keys must work meanwhile. So a
//! second thread polls the cluster and sends finished pages to the main thread, which draws them
//! and reads the keyboard.
//!
//! This file has the polling thread and its sources, a test cluster or the local corosync.
//! `terminal` has the drawing and the keys.

mod terminal;

use std::io::IsTerminal as _;
use std::sync::mpsc::sync_channel;
use std::thread;
use std::time::{Duration, SystemTime};

use anyhow::anyhow;
use quorate_client::{Error, Options};
use quorate_control_protocol::Client;
use quorate_scenario::log::LogEvent;

use crate::control::{ALL_EVENTS, ClusterSelection, status_page};
use crate::corosync_client::{self, Connections, connection_error};
use crate::exit::Exit;
use crate::page::{self, Page};
use crate::status::Snapshot;
use quorate_programs::signals;

/// Show a served cluster or the local corosync, continuously.
///
/// Shows all nodes of a cluster of 'quorate serve'. If there is none, or with --corosync, shows the view
/// of the local corosync, or of the simulated node of QUORATE_RUN_DIR, and reconnects when it restarts.
/// Prints one page if the output is not a terminal.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterSelection,
    /// Show the view of the local corosync
    #[arg(long, conflicts_with = "name")]
    corosync: bool,
    /// Print one page and exit
    #[arg(long)]
    once: bool,
}

const HELP: &str = "\
Keys:
  q, Esc, Ctrl-C        quit
  arrows, Page Up/Down  scroll through the nodes

Exit status: 0; 1 with --once if there is nothing to show.";

/// The pause between two queries of the cluster's state.
const INTERVAL: Duration = Duration::from_millis(200);

/// The maximum number of corosync's events that the page keeps. Older events are dropped.
const MAX_EVENTS: usize = 256;

/// The cluster that `quorate watch` shows. Each variant has what is needed to connect, and the
/// present connection, which is `None` after an error until the next update has reconnected.
enum Source {
    /// A test cluster, which reports all its nodes through its control socket.
    Served(ClusterSelection, Option<Box<Client>>),
    /// The local corosync, which reports only its own view.
    Corosync(Options, Option<Box<Connections>>),
}

impl Source {
    /// Chooses the selected test cluster if it answers, and otherwise the local corosync. If
    /// `corosync` is true, chooses corosync in any case. A cluster that `--name` names must answer.
    fn new(cluster: &ClusterSelection, corosync: bool) -> anyhow::Result<Self> {
        if !corosync {
            match cluster.connect() {
                Ok(client) => return Ok(Source::Served(cluster.clone(), Some(client.into()))),
                Err(error) if cluster.is_named() => return Err(error.into()),
                Err(_) => {}
            }
        }
        Ok(Source::Corosync(corosync_client::options()?, None))
    }

    /// Queries the cluster, and puts its present state into `page`. If the query fails, marks the
    /// page as outdated and returns the error.
    fn update(&mut self, page: &mut Page) -> anyhow::Result<()> {
        let updated = match self {
            Source::Served(cluster, client) => update_from_served(cluster, client, page),
            Source::Corosync(options, connections) => {
                update_from_corosync(options, connections, page).map_err(|error| {
                    // Drop the connections, so that the next update reconnects.
                    let was_connected = connections.take().is_some();
                    if was_connected {
                        add_event(page, &format!("disconnected from corosync: {error}"));
                    }
                    anyhow!(connection_error(&error, options))
                })
            }
        };
        updated.inspect_err(|error| page.mark_outdated(&crate::output::describe(error)))
    }
}

/// Connects to a test cluster if necessary, and replaces the page with the cluster's state. An
/// error leaves `connection` empty, so that the next update reconnects.
fn update_from_served(
    cluster: &ClusterSelection,
    connection: &mut Option<Box<Client>>,
    page: &mut Page,
) -> anyhow::Result<()> {
    let mut client = match connection.take() {
        Some(client) => client,
        None => Box::new(cluster.connect()?),
    };
    let status = client.status(ALL_EVENTS)?;
    *connection = Some(client);
    *page = status_page::page(&status);
    Ok(())
}

/// Connects to corosync if necessary, adds its new events to the page, and replaces the rest of the
/// page with a new snapshot.
fn update_from_corosync(
    options: &Options,
    connections: &mut Option<Box<Connections>>,
    page: &mut Page,
) -> Result<(), Error> {
    let connections = match connections {
        Some(connections) => connections,
        None => {
            let (connected, node) = Connections::connect(options)?;
            connected.track()?;
            add_event(page, &format!("connected to corosync on node {node}"));
            connections.insert(Box::new(connected))
        }
    };
    while let Some(event) = connections.next_event()? {
        match event {
            // Skip the events of the quorum service, because votequorum reports the same changes.
            LogEvent::ServiceEvent { .. } => {}
            LogEvent::Notification { notification, .. } => add_event(page, &notification),
            event => add_event(page, &event.to_string()),
        }
    }
    let (votequorum, cmap) = connections.sessions();
    *page = Page {
        events: std::mem::take(&mut page.events),
        ..Snapshot::take(votequorum, cmap)?.page()
    };
    Ok(())
}

/// Appends an event to the page, with the present time of day in UTC.
fn add_event(page: &mut Page, text: &str) {
    let now = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let time = now.split_once('T').map_or(now.as_str(), |(_, time)| time);
    page.events.push(format!("{time} {text}"));
    let surplus = page.events.len().saturating_sub(MAX_EVENTS);
    page.events.drain(..surplus);
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<Exit> {
    let mut source = Source::new(&arguments.cluster, arguments.corosync)?;
    let mut page = Page {
        title: " quorate".to_owned(),
        summary: vec![(page::PLAIN, "connecting".to_owned())],
        ..Page::default()
    };
    if arguments.once || !std::io::stdout().is_terminal() {
        source.update(&mut page)?;
        crate::output::print_text(&page.text())?;
        return Ok(Exit::Success);
    }
    // Block the signals before any thread is started, so that all threads inherit the mask.
    let termination = signals::block(&signals::termination())?;
    terminal::exit_on_hangup();
    let first = page.clone();
    // Queue at most one page, so that pages do not pile up while the terminal is slow.
    let (sender, pages) = sync_channel(1);
    thread::spawn(move || {
        loop {
            // The page itself shows the error.
            let _ = source.update(&mut page);
            if sender.send(page.clone()).is_err() {
                return;
            }
            thread::sleep(INTERVAL);
        }
    });
    terminal::show(first, &pages, &termination)?;
    Ok(Exit::Success)
}
