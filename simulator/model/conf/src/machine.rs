//! What the verdict on a corosync.conf depends on besides the file: host names, and files and
//! directories that it names.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The key that corosync reads if the configuration names none.
pub(super) const KEY_FILE: &str = "/etc/corosync/authkey";
/// The shortest key in bytes.
const KEY_MIN: u64 = 128;

/// `totem.ip_version`: the version of a host name's address.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum IpVersion {
    V4,
    V6,
    /// IPv4 if there is an IPv4 address.
    PreferV4,
    /// IPv6 if there is an IPv6 address.
    #[default]
    PreferV6,
}

impl IpVersion {
    /// What an address must be, for messages.
    pub(super) fn expected(self) -> &'static str {
        match self {
            IpVersion::V4 => "an IPv4 address or a host name with one",
            IpVersion::V6 => "an IPv6 address or a host name with one",
            IpVersion::PreferV4 | IpVersion::PreferV6 => "an address or a known host name",
        }
    }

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

/// A key file that can't be used.
pub(super) enum KeyFileError {
    Missing(String),
    Unreadable(String),
    /// Its size in bytes.
    Short(u64),
}

/// The machine on which a configuration is tested. By default it is this one, as for `corosync -t`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Machine {
    hosts: Vec<(IpAddr, String)>,
    other: bool,
    remembers_lookups: bool,
}

impl Machine {
    /// Adds the host names of a file like `/etc/hosts`, which come before this machine's.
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

    /// Like [`Self::with_hosts`], for a file as it was saved. Also returns a warning for each line that is ignored.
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

    /// The configuration is for other machines: unknown host names get made-up addresses, and the
    /// files, directories and accounts that it names are taken to exist there.
    #[must_use]
    pub fn other(mut self) -> Self {
        self.other = true;
        self
    }

    /// Whether it is not this one.
    pub(super) fn is_other(&self) -> bool {
        self.other
    }

    /// Whether a name has resolved to this address only because the machine is another one.
    pub(super) fn has_made_up(&self, name: &str, address: IpAddr) -> bool {
        let made_up = [IpVersion::V4, IpVersion::V6].map(|version| made_up_address(name, version));
        self.other && is_host_name(name) && made_up.contains(&address)
    }

    /// Asks the system's resolver only once for each name, for a command that reads many versions of a file.
    #[must_use]
    pub fn remembering_lookups(mut self) -> Self {
        self.remembers_lookups = true;
        self
    }

    fn look_up(&self, name: &str) -> Vec<IpAddr> {
        static ANSWERS: Mutex<BTreeMap<String, Vec<IpAddr>>> = Mutex::new(BTreeMap::new());

        let ask = || {
            let found = (name, 0).to_socket_addrs().into_iter().flatten();
            found.map(|address| address.ip()).collect()
        };
        if !self.remembers_lookups {
            return ask();
        }
        let mut answers = ANSWERS.lock().unwrap_or_else(PoisonError::into_inner);
        answers.entry(name.to_owned()).or_insert_with(ask).clone()
    }

    /// The address of a host name, by the added names only, or of an address as text.
    #[must_use]
    pub fn listed_address(&self, name: &str) -> Option<IpAddr> {
        let listed = self
            .hosts
            .iter()
            .find(|(_, other)| other.eq_ignore_ascii_case(name));
        literal_address(name).or(listed.map(|(address, _)| *address))
    }

    /// The address of a host name or of an address as text, as corosync chooses it.
    pub(super) fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        if let Ok(address) = name.parse::<IpAddr>() {
            return version.choose([address]);
        }
        let same = |(_, other): &&(IpAddr, String)| other.eq_ignore_ascii_case(name);
        let listed = self.hosts.iter().filter(same).map(|(address, _)| *address);
        let listed = version.choose(listed);
        let system = || version.choose(self.look_up(name));
        let made_up = || match literal_address(name) {
            // Its interface is that of the other machine.
            Some(address) if self.other => version.choose([address]),
            _ => (self.other && is_host_name(name)).then(|| made_up_address(name, version)),
        };
        listed.or_else(system).or_else(made_up)
    }

    /// Whether the authentication key can be read and is long enough.
    pub(super) fn check_key(&self, file: Option<&str>) -> Result<(), (String, KeyFileError)> {
        let file = file.unwrap_or(KEY_FILE);
        let error = match std::fs::metadata(file) {
            _ if self.other => return Ok(()),
            Ok(metadata) if metadata.is_dir() => KeyFileError::Unreadable(strerror(libc::EISDIR)),
            Ok(metadata) if metadata.len() < KEY_MIN => KeyFileError::Short(metadata.len()),
            // corosync is root and can read a file that this process can't.
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(()),
            Err(error) => KeyFileError::Missing(strerror(error.raw_os_error().unwrap_or(0))),
        };
        Err((file.to_owned(), error))
    }

    /// Whether corosync can write this log file; otherwise the error number.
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

    /// Whether a directory exists; otherwise the error number.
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

/// An address as text. corosync accepts an interface after a link-local one, as in `fe80::1%eth0`, and then ignores it.
#[must_use]
pub fn literal_address(text: &str) -> Option<IpAddr> {
    let Some((address, interface)) = text.split_once('%') else {
        return text.parse().ok();
    };
    let address: Ipv6Addr = address.parse().ok()?;
    let is_number = interface.parse::<u32>().is_ok();
    // The kernel's rule.
    let is_name = (1..16).contains(&interface.len()) && !interface.contains(['/', ':', ' ', '\t']);
    (is_number || (is_name && address.is_unicast_link_local())).then_some(address.into())
}

/// Whether some machine could have this name. By RFC 1123 the last label is not a number; resolvers also accept `_`.
pub(super) fn is_host_name(text: &str) -> bool {
    let text = text.strip_suffix('.').unwrap_or(text);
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

/// The text of an error number, as in corosync's messages.
pub(super) fn strerror(number: i32) -> String {
    let text = io::Error::from_raw_os_error(number).to_string();
    let end = text.find(" (os error").unwrap_or(text.len());
    text[..end].to_owned()
}

/// An address in a network for documentation or tests, made of the name.
fn made_up_address(name: &str, version: IpVersion) -> IpAddr {
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte.to_ascii_lowercase())).wrapping_mul(0x0100_0193)
    });
    match version {
        IpVersion::V6 => Ipv6Addr::from((0x2001_0db8 << 96) | u128::from(hash)).into(),
        _ => Ipv4Addr::from(0xc612_0000 | (hash ^ hash >> 17) & 0x1_ffff).into(),
    }
}
