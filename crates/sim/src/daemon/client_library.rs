//! Finds out with whose library a client connects, from the files that its process has mapped.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_ipc::server::ClientInfo;
use quorate_scenario::Vendor;

const MOST_KNOWN: usize = 1000;

/// The libraries of clients that have been admitted, until their connection is logged.
#[derive(Debug, Default)]
pub(super) struct ClientLibraries {
    by_file: BTreeMap<String, Option<Vendor>>,
    admitted: BTreeMap<(i32, &'static str), Vendor>,
    /// Earlier results by [`identity`], since some programs connect for each request, and their maps are long.
    known: BTreeMap<(String, &'static str), Option<Vendor>>,
}

impl ClientLibraries {
    /// Must be called before the handshake is answered, because the process may exit afterwards.
    pub(super) fn examine(&mut self, client: &ClientInfo) {
        let (process, service) = (client.credentials.pid, client.service.name());
        let Some(key) = identity(process).map(|identity| (identity, service)) else {
            return;
        };
        if self.known.len() > MOST_KNOWN {
            self.known.clear();
        }
        let known = self.known.get(&key).copied();
        let vendor = known.unwrap_or_else(|| self.vendor(process, service));
        self.known.insert(key, vendor);
        if let Some(vendor) = vendor {
            self.admitted.insert((process, service), vendor);
        }
    }

    /// What [`Self::examine`] has found.
    pub(super) fn of(&self, client: &ClientInfo) -> Option<Vendor> {
        let key = (client.credentials.pid, client.service.name());
        self.admitted.get(&key).copied()
    }

    /// Forgets the clients whose connections have been logged.
    pub(super) fn clear(&mut self) {
        self.admitted.clear();
    }

    fn vendor(&mut self, process: i32, service: &str) -> Option<Vendor> {
        let maps = std::fs::read(format!("/proc/{process}/maps")).ok()?;
        let maps = String::from_utf8_lossy(&maps);
        let mapped = |library: &str| {
            let at = maps.find(&format!("/lib{library}.so"))?;
            let start = maps[..at].rfind('\n').map_or(0, |end| end + 1);
            let line = maps[start..].lines().next()?;
            Some(&line[line.find('/')?..])
        };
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
fn identity(process: i32) -> Option<String> {
    let stat = std::fs::read(format!("/proc/{process}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let (name, rest) = stat.rsplit_once(") ")?;
    let fields = Vec::from_iter(rest.split(' '));
    Some(
        [&[name, fields.get(19)?], fields.get(23..26)?]
            .concat()
            .join(" "),
    )
}
