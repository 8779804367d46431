//! Finds out with whose library a client connects, from the files that its process has mapped.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_ipc::server::ClientInfo;
use quorate_ipc::server::read_proc_file;
use quorate_scenario::{OriginalUses, Vendor};

const MOST_KNOWN: usize = 1000;

/// The libraries of clients that have been admitted, until their connection is logged.
#[derive(Debug)]
pub struct ClientLibraries {
    originals: OriginalUses,
    by_file: BTreeMap<String, Option<Vendor>>,
    admitted: BTreeMap<(i32, &'static str), Vendor>,
    /// Earlier results by [`identity`], since some programs connect for each request, and their maps are long.
    known: BTreeMap<(String, String), Option<Vendor>>,
}

impl ClientLibraries {
    /// For the cluster of this directory.
    #[must_use]
    pub fn new(cluster: &Path) -> Self {
        Self {
            originals: OriginalUses::of(cluster),
            by_file: BTreeMap::new(),
            admitted: BTreeMap::new(),
            known: BTreeMap::new(),
        }
    }

    /// Must be called before the handshake is answered, because the process may exit afterwards.
    pub(crate) fn examine(&mut self, client: &ClientInfo) {
        let process = client.credentials.pid;
        let service = client.service.name();
        let directory = format!("/proc/{process}");
        if let Some(vendor) = self.identify(directory.as_ref(), service) {
            self.admitted.insert((process, service), vendor);
        }
    }

    /// Returns whose library a process uses for a service, and adds a user of corosync's to the [`OriginalUses`].
    /// `process` is its directory in `/proc`.
    pub fn identify(&mut self, process: &Path, service: &str) -> Option<Vendor> {
        let key = (identity(process)?, service.to_owned());
        if let Some(known) = self.known.get(&key) {
            return *known;
        }
        if self.known.len() > MOST_KNOWN {
            self.known.clear();
        }
        let vendor = self.vendor(process, service);
        if vendor == Some(Vendor::Corosync) {
            self.originals.add(process);
        }
        self.known.insert(key, vendor);
        vendor
    }

    /// What [`Self::examine`] has found.
    pub(crate) fn of(&self, client: &ClientInfo) -> Option<Vendor> {
        let key = (client.credentials.pid, client.service.name());
        self.admitted.get(&key).copied()
    }

    /// Forgets the clients whose connections have been logged.
    pub(crate) fn clear(&mut self) {
        self.admitted.clear();
    }

    fn vendor(&mut self, process: &Path, service: &str) -> Option<Vendor> {
        let maps = read_proc_file(process.join("maps"))?;
        let maps = String::from_utf8_lossy(&maps);
        let mapped = |library: &str| {
            let at = maps.find(&format!("/lib{library}.so"))?;
            let start = maps[..at].rfind('\n').map_or(0, |end| end + 1);
            let line = maps[start..].lines().next()?;
            Some(&line[line.find('/')?..])
        };
        // Cargo's library has the functions of all services. A program that preloads it also maps the originals.
        if mapped("quorate_clients").is_some() {
            return Some(Vendor::Quorate);
        }
        let Some(file) = mapped(service) else {
            // It uses libncssdk, the Rust crate or a static library. The originals cannot work without libqb.
            let is_ours = mapped("ncssdk").is_some() || mapped("qb").is_none();
            return (is_ours && !maps.is_empty()).then_some(Vendor::Quorate);
        };
        let known = self.by_file.entry(file.to_owned());
        *known.or_insert_with(|| Vendor::of_file(Path::new(file)).ok())
    }
}

/// What tells a process from others, and from itself before an `execve`: its id and name, its start, and its addresses.
fn identity(process: &Path) -> Option<String> {
    let stat = read_proc_file(process.join("stat"))?;
    let stat = String::from_utf8_lossy(&stat);
    let (name, rest) = stat.rsplit_once(") ")?;
    let fields = Vec::from_iter(rest.split(' '));
    Some(
        [&[name, fields.get(19)?], fields.get(23..26)?]
            .concat()
            .join(" "),
    )
}
