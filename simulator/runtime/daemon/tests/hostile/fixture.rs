//! A simulated daemon in a thread.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_daemon::SimDaemons;
use quorate_engine::{Compat, NodeId};
use quorate_ipc::{Endpoint, Service};
use quorate_testkit::hostile::raw_client::RawClient;

/// Two simulated daemons, served by a thread until this is dropped.
pub(crate) struct TestDaemon {
    run_dir: PathBuf,
    home: PathBuf,
    /// Number of open connections.
    connections: Arc<AtomicUsize>,
    /// Whether virtual time advances.
    time: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl TestDaemon {
    /// Starts the daemons; virtual time advances whenever they are idle.
    pub(crate) fn start() -> Self {
        let rig = Self::start_with_stopped_time();
        rig.start_time();
        rig
    }

    pub(crate) fn start_with_stopped_time() -> Self {
        let mut daemons = two_nodes();
        let run_dir = daemons.run_dir(NodeId(1));
        let home = daemons.server().runtime_dir().to_owned();
        let (stop, time) = <(Arc<AtomicBool>, Arc<AtomicBool>)>::default();
        let connections = Arc::new(AtomicUsize::new(0));
        let thread = std::thread::spawn({
            let (stop, time) = (Arc::clone(&stop), Arc::clone(&time));
            let connections = Arc::clone(&connections);
            move || {
                while !stop.load(Ordering::Acquire) {
                    daemons.serve(Some(Duration::from_millis(2))).unwrap();
                    if time.load(Ordering::Acquire) {
                        daemons.with_cluster(Cluster::run_until_idle).unwrap();
                    }
                    daemons.with_cluster(Cluster::take_log).unwrap();
                    let there = daemons.server().connections().len();
                    connections.store(there, Ordering::Release);
                }
            }
        });
        Self {
            run_dir,
            home,
            connections,
            time,
            stop,
            thread: Some(thread),
        }
    }

    pub(crate) fn start_time(&self) {
        self.time.store(true, Ordering::Release);
    }

    pub(crate) fn run_dir(&self) -> &PathBuf {
        &self.run_dir
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::RunDir(self.run_dir.clone())
    }

    pub(crate) fn hostile(&self, service: Service) -> RawClient {
        RawClient::connect(&self.run_dir, service, 1 << 20)
    }

    /// Waits until this many connections are open.
    pub(crate) fn wait_for_connections(&self, count: usize) {
        eventually("connections", || self.connections() == count);
    }

    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::Acquire)
    }

    /// Number of directories with rings.
    pub(crate) fn ring_dirs(&self) -> usize {
        let entries = std::fs::read_dir(&self.home).unwrap().flatten();
        entries
            .filter(|entry| entry.file_name().to_string_lossy().parse::<u64>().is_ok())
            .count()
    }

    /// Waits until only this many connections and their files are left.
    pub(crate) fn wait_for_only(&self, own: usize) {
        eventually("the end of other connections", || {
            self.connections() == own && self.ring_dirs() == own
        });
    }
}

fn two_nodes() -> SimDaemons {
    let config = ClusterConfig::with_nodes(1..=2);
    let cluster = Cluster::new(config, Compat::default(), 1);
    let mut daemons = SimDaemons::new(cluster, "/dev/shm".as_ref()).unwrap();
    daemons.with_cluster(Cluster::start_all).unwrap().unwrap();
    daemons.with_cluster(Cluster::run_until_idle).unwrap();
    daemons
}

impl Drop for TestDaemon {
    fn drop(&mut self) {
        // A parallel test may reuse the name as soon as the directory is gone.
        let home = std::fs::File::open(&self.home);
        self.stop.store(true, Ordering::Release);
        let ended = self.thread.take().unwrap().join();
        if !std::thread::panicking() {
            ended.unwrap();
            let links = home.unwrap().metadata().unwrap().nlink();
            assert_eq!(links, 0, "files are left over");
        }
    }
}

pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(
            start.elapsed() < Duration::from_mins(2),
            "timed out waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(1));
    }
}
