//! Finds out whether a client connects with Quorate's library or with corosync's.
//!
//! Both speak the same protocol, but the user needs to know which library a run has really tested.
//! The answer comes from the files that the client's process has mapped, in `/proc/PID/maps`.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_ipc::server::ClientInfo;
use quorate_ipc::server::read_proc_file;
use quorate_scenario::{CorosyncLibraryUsers, Vendor};

/// The size limit of the cache `by_process`. With more entries than this, the cache is emptied.
const MAX_CACHED: usize = 1000;

#[derive(Debug)]
pub struct ClientLibraries {
    /// The cluster's list of the programs that have used corosync's original libraries.
    originals: CorosyncLibraryUsers,
    /// A cache of each library file's vendor (Quorate or corosync), by path. `None` means that the
    /// vendor could not be determined.
    by_file: BTreeMap<String, Option<Vendor>>,
    /// The vendor of each client that the last poll of the sockets has accepted, by process id and
    /// service. An entry is kept from the handshake until the connection is logged.
    admitted: BTreeMap<(i32, &'static str), Vendor>,
    /// A cache of the vendor that a process uses, by the process's [`identity`] and the service.
    /// Some programs connect for each request, and their `/proc/PID/maps` is too long to read each
    /// time.
    by_process: BTreeMap<(String, String), Option<Vendor>>,
}

impl ClientLibraries {
    /// Creates an empty cache for the cluster whose directory is `cluster`.
    #[must_use]
    pub fn new(cluster: &Path) -> Self {
        Self {
            originals: CorosyncLibraryUsers::of(cluster),
            by_file: BTreeMap::new(),
            admitted: BTreeMap::new(),
            by_process: BTreeMap::new(),
        }
    }

    /// Identifies the library of a connecting client, and keeps the result for
    /// [`Self::admitted_vendor`]. Must be called before the handshake is answered, because the
    /// process may exit afterwards.
    pub(crate) fn admit(&mut self, client: &ClientInfo) {
        let process = client.credentials.pid;
        let service = client.service.name();
        let directory = format!("/proc/{process}");
        if let Some(vendor) = self.identify(directory.as_ref(), service) {
            self.admitted.insert((process, service), vendor);
        }
    }

    /// Returns whose library a process uses for a service, or `None` if that cannot be told.
    /// `process` is the process's directory in `/proc`. A process that uses corosync's library is
    /// added to the cluster's [`CorosyncLibraryUsers`].
    pub fn identify(&mut self, process: &Path, service: &str) -> Option<Vendor> {
        let key = (identity(process)?, service.to_owned());
        if let Some(known) = self.by_process.get(&key) {
            return *known;
        }
        if self.by_process.len() > MAX_CACHED {
            self.by_process.clear();
        }
        let vendor = self.read_vendor(process, service);
        if vendor == Some(Vendor::Corosync) {
            self.originals.add(process);
        }
        self.by_process.insert(key, vendor);
        vendor
    }

    pub(crate) fn admitted_vendor(&self, client: &ClientInfo) -> Option<Vendor> {
        let key = (client.credentials.pid, client.service.name());
        self.admitted.get(&key).copied()
    }

    /// Discards the vendors that `admit` has noted. Must be called before each poll of the sockets,
    /// when the connections of the previous poll have been logged.
    pub(crate) fn clear_admitted(&mut self) {
        self.admitted.clear();
    }

    fn read_vendor(&mut self, process: &Path, service: &str) -> Option<Vendor> {
        let maps = read_proc_file(process.join("maps"))?;
        let maps = String::from_utf8_lossy(&maps);
        // Returns the path of the mapped file `lib{library}.so*`.
        let mapped = |library: &str| {
            let at = maps.find(&format!("/lib{library}.so"))?;
            let start = maps[..at].rfind('\n').map_or(0, |end| end + 1);
            let line = maps[start..].lines().next()?;
            Some(&line[line.find('/')?..])
        };
        // The library that cargo builds has the functions of all services. A program that preloads
        // it also maps the originals, but does not use them.
        if mapped("quorate_clients").is_some() {
            return Some(Vendor::Quorate);
        }
        let Some(file) = mapped(service) else {
            // The process uses libncssdk, the Rust crate or a static library. Corosync's libraries
            // cannot work without libqb.
            let is_ours = mapped("ncssdk").is_some() || mapped("qb").is_none();
            return (is_ours && !maps.is_empty()).then_some(Vendor::Quorate);
        };
        let known = self.by_file.entry(file.to_owned());
        *known.or_insert_with(|| Vendor::of_file(Path::new(file)).ok())
    }
}

/// Returns a text that tells a process from other processes, and from itself before an `execve`.
fn identity(process: &Path) -> Option<String> {
    let stat = read_proc_file(process.join("stat"))?;
    let stat = String::from_utf8_lossy(&stat);
    let (name, rest) = stat.rsplit_once(") ")?;
    let fields = Vec::from_iter(rest.split(' '));
    // The fields after the name begin with number 3 of proc_pid_stat(5). So these are `starttime`,
    // and `startcode`, `endcode` and `startstack`.
    let start_time = fields.get(19)?;
    let addresses = fields.get(23..26)?;
    Some([&[name, start_time], addresses].concat().join(" "))
}
