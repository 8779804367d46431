//! Resolves the host names in a corosync.conf, and checks the files and directories that it names.
//!
//! Whether corosync accepts a file also depends on the machine: names must resolve, and directories
//! must exist. But users often check a file on another machine than the cluster's. A [`Machine`]
//! therefore either consults the local system as `corosync -t` does, or assumes that everything
//! exists and invents an address for each unknown host name.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The setting `totem.ip_version`, which selects among the IPv4 and IPv6 addresses of a host name.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum IpVersion {
    V4,
    V6,
    PreferV4,
    #[default]
    PreferV6,
}

impl IpVersion {
    /// Returns a phrase for error messages that says which node addresses are valid with this
    /// `totem.ip_version`, such as "an IPv4 address or a host name with one".
    pub(super) fn expected(self) -> &'static str {
        match self {
            IpVersion::V4 => "an IPv4 address or a host name with one",
            IpVersion::V6 => "an IPv6 address or a host name with one",
            IpVersion::PreferV4 | IpVersion::PreferV6 => "an address or a known host name",
        }
    }

    /// Returns the first address of the required or preferred IP version.
    fn choose(self, addresses: impl IntoIterator<Item = IpAddr>) -> Option<IpAddr> {
        let (mut v4, mut v6) = (None, None);
        for address in addresses {
            let first = if address.is_ipv4() { &mut v4 } else { &mut v6 };
            first.get_or_insert(address);
        }
        match self {
            IpVersion::V4 => v4,
            IpVersion::V6 => v6,
            IpVersion::PreferV4 => v4.or(v6),
            IpVersion::PreferV6 => v6.or(v4),
        }
    }
}

/// The environment in which a corosync.conf is validated: how host names resolve, and which files
/// and accounts exist. The default is the local machine.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Machine {
    /// Addresses and host names that the user has supplied. They take precedence over the system's
    /// resolver.
    hosts: Vec<(IpAddr, String)>,
    /// Whether the configuration is meant for other machines, whose host names and files can't be
    /// checked here.
    other: bool,
    /// Whether the answers of the system's resolver are cached for the rest of the process.
    remembers_lookups: bool,
}

impl Machine {
    /// Adds host names from a text in the format of `/etc/hosts`.
    #[must_use]
    pub fn with_hosts(mut self, text: &str) -> Self {
        for line in text.lines() {
            let line = line.split('#').next().unwrap_or_default();
            let mut words = line.split_whitespace();
            let address = words.next().and_then(|word| word.parse().ok());
            if let Some(address) = address {
                self.hosts
                    .extend(words.map(|name| (address, name.to_owned())));
            }
        }
        self
    }

    /// Adds host names from the raw bytes of a file in the format of `/etc/hosts`, which may be
    /// UTF-16. Also returns a warning for each line that is ignored. The warnings use the name
    /// `file`.
    #[must_use]
    pub fn with_hosts_file(self, file: &str, bytes: &[u8]) -> (Self, Vec<String>) {
        let bytes = crate::input::as_utf8(bytes);
        let text = String::from_utf8_lossy(&bytes);
        let is_ignored = |line: &str| {
            let content = line.split('#').next().unwrap_or_default();
            !content.trim().is_empty() && Self::default().with_hosts(line).hosts.is_empty()
        };
        let ignored = (1..).zip(text.lines()).filter(|(_, line)| is_ignored(line));
        let warning = |(number, _)| {
            format!("{file}:{number}: the line is ignored; expected an address and names")
        };
        let warnings = ignored.take(crate::MAX_ERRORS).map(warning).collect();
        (self.with_hosts(&text), warnings)
    }

    /// Declares that the configuration is meant for other machines than the local one. Unknown host
    /// names then get made-up addresses, and the files, directories and accounts that the
    /// configuration names are assumed to exist.
    #[must_use]
    pub fn other(mut self) -> Self {
        self.other = true;
        self
    }

    pub(super) fn is_other(&self) -> bool {
        self.other
    }

    /// Returns whether `address` is not a real address of the host `name`, but was made up because
    /// only the cluster's machines can resolve the name.
    pub(super) fn has_made_up(&self, name: &str, address: IpAddr) -> bool {
        let made_up = [IpVersion::V4, IpVersion::V6].map(|version| made_up_address(name, version));
        self.other && is_host_name(name) && made_up.contains(&address)
    }

    /// Caches the answers of the system's resolver for the rest of the process. This is for
    /// commands that read many versions of a file.
    #[must_use]
    pub fn remembering_lookups(mut self) -> Self {
        self.remembers_lookups = true;
        self
    }

    fn look_up(&self, name: &str) -> Vec<IpAddr> {
        static ANSWERS: Mutex<BTreeMap<String, Vec<IpAddr>>> = Mutex::new(BTreeMap::new());

        let ask = || {
            // The resolver requires a port, which is irrelevant here.
            let found = (name, 0).to_socket_addrs().into_iter().flatten();
            found.map(|address| address.ip()).collect()
        };
        if !self.remembers_lookups {
            return ask();
        }
        let mut answers = ANSWERS.lock().unwrap_or_else(PoisonError::into_inner);
        answers.entry(name.to_owned()).or_insert_with(ask).clone()
    }

    /// Returns the address for `name` without asking the system's resolver. `name` must be a
    /// literal address, or a host name that [`Self::with_hosts`] has added.
    #[must_use]
    pub fn listed_address(&self, name: &str) -> Option<IpAddr> {
        let listed = self
            .hosts
            .iter()
            .find(|(_, other)| other.eq_ignore_ascii_case(name));
        literal_address(name).or(listed.map(|(address, _)| *address))
    }

    /// Returns the address that corosync would use for a host name or a literal address. A name is
    /// looked up in the supplied hosts and then by the system's resolver. If the configuration is
    /// meant for other machines, a name that is still unknown gets a made-up address.
    pub(super) fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        if let Ok(address) = name.parse::<IpAddr>() {
            return version.choose([address]);
        }
        let same = |(_, other): &&(IpAddr, String)| other.eq_ignore_ascii_case(name);
        let listed = self.hosts.iter().filter(same).map(|(address, _)| *address);
        let listed = version.choose(listed);
        let system = || version.choose(self.look_up(name));
        let made_up = || match literal_address(name) {
            // In an address such as fe80::1%eth0, the interface need only exist on the other
            // machine.
            Some(address) if self.other => version.choose([address]),
            _ => (self.other && is_host_name(name)).then(|| made_up_address(name, version)),
        };
        listed.or_else(system).or_else(made_up)
    }

    /// Checks that a log file can be created at this path: the path is not a directory, and its
    /// parent exists. The error is the `errno` that corosync would get.
    pub(super) fn check_log(&self, file: &str) -> Result<(), i32> {
        let path = Path::new(file);
        match path.parent() {
            _ if self.other => Ok(()),
            None if file.is_empty() => Err(libc::ENOENT),
            _ if path.is_dir() => Err(libc::EISDIR),
            Some(parent) if !parent.as_os_str().is_empty() => self.check_directory(parent),
            _ => Ok(()),
        }
    }

    /// Checks that a directory exists. The error is the `errno` that corosync would get. A lack of
    /// permission is no error, because corosync runs as root.
    pub(super) fn check_directory(&self, directory: &Path) -> Result<(), i32> {
        match std::fs::metadata(directory) {
            _ if self.other => Ok(()),
            Ok(metadata) if metadata.is_dir() => Ok(()),
            Ok(_) => Err(libc::ENOTDIR),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
            Err(error) => Err(error.raw_os_error().unwrap_or(libc::ENOENT)),
        }
    }
}

/// Parses an IP address, without resolving host names. corosync accepts an interface after a
/// link-local address, as in `fe80::1%eth0`, and then ignores the interface. So does this function.
#[must_use]
pub fn literal_address(text: &str) -> Option<IpAddr> {
    let Some((address, interface)) = text.split_once('%') else {
        return text.parse().ok();
    };
    let address: Ipv6Addr = address.parse().ok()?;
    let is_number = interface.parse::<u32>().is_ok();
    // This is the kernel's rule for the names of interfaces.
    let is_name = (1..16).contains(&interface.len()) && !interface.contains(['/', ':', ' ', '\t']);
    (is_number || (is_name && address.is_unicast_link_local())).then_some(address.into())
}

/// Returns whether `text` has the syntax of a host name. By RFC 1123, the last label must not be a
/// number. `_` is permitted, because resolvers accept it.
pub(super) fn is_host_name(text: &str) -> bool {
    let text = text.trim_suffix('.');
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let last = text.rsplit('.').next().unwrap_or_default();
    text.len() <= 253
        && text.split('.').all(is_label)
        && !last.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the text for an `errno` as corosync prints it, without Rust's suffix "(os error N)".
pub(super) fn strerror(number: i32) -> String {
    let text = io::Error::from_raw_os_error(number).to_string();
    let end = text.find(" (os error").unwrap_or(text.len());
    text[..end].to_owned()
}

/// Invents an address for a host name that can't be resolved here. The address is a hash (FNV-1a)
/// of the name in a network that is reserved for documentation or tests: 2001:db8::/32 or
/// 198.18.0.0/15.
fn made_up_address(name: &str, version: IpVersion) -> IpAddr {
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte.to_ascii_lowercase())).wrapping_mul(0x0100_0193)
    });
    match version {
        IpVersion::V6 => Ipv6Addr::from((0x2001_0db8 << 96) | u128::from(hash)).into(),
        // 0xc612_0000 is 198.18.0.0. The hash is folded into the 17 bits of the host part.
        _ => Ipv4Addr::from(0xc612_0000 | (hash ^ hash >> 17) & 0x1_ffff).into(),
    }
}
