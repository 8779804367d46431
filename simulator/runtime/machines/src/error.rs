//! Explains why a node could not be set up, and what the user can do about it.
//!
//! Distributions and container runtimes restrict user namespaces in many ways, and most of these
//! ways give the same "Operation not permitted". So this module looks at the step that has failed
//! and at the host's settings, and names the sysctl or the option that would permit the step.

use std::path::Path;
use std::{fmt, fs, io};

use nix::errno::Errno;

/// The error for a node that could not be set up.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl Error {
    pub(crate) fn new(subject: impl fmt::Display, reason: impl fmt::Display) -> Self {
        Self(format!("{subject}: {reason}"))
    }

    /// Returns a function that converts an I/O error, and puts `path` before its message.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::new(path.display(), error)
    }

    /// Returns the error for a system call that the kernel has refused, with a remedy if the host's
    /// settings suggest one. `action` completes the words "cannot ...".
    pub(crate) fn refused(stage: Stage, action: impl fmt::Display, errno: Errno) -> Self {
        let read = |path: &str| fs::read_to_string(path).ok();
        let remedy = remedy(stage, errno, read).map(|remedy| format!("; {remedy}"));
        let reason = format!("{}{}", errno.desc(), remedy.unwrap_or_default());
        Self::new(format_args!("cannot {action}"), reason)
    }

    /// Converts the error of a command that begins with writes to `/proc/sys/net`.
    pub(crate) fn of_settings(error: &io::Error) -> Self {
        let errno = Errno::from_raw(error.raw_os_error().unwrap_or_default());
        Self::refused(Stage::Proc, "configure a network", errno)
    }

    /// Converts the error of a write to a file such as `/proc/PID/uid_map`.
    pub(crate) fn of_id_map(error: io::Error) -> Self {
        let errno = Errno::from_raw(error.raw_os_error().unwrap_or_default());
        Self::refused(Stage::Privileges, "map the user in a namespace", errno)
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        Self::other(error)
    }
}

/// The part of the setup of a node's namespaces that the kernel has refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The creation of the namespaces.
    Create,
    /// A step that needs the privileges of a new user namespace, such as mapping user ids, the
    /// first mount or `chroot`. A policy of AppArmor or SELinux may allow the namespace, but deny
    /// these.
    Privileges,
    /// Mounting a new `/proc` or writing to it, which container runtimes prevent by masking parts.
    Proc,
    /// A step for which root uses its own capabilities, without a user namespace.
    AsRoot,
    /// Any other part of the setup, such as a bind mount. No setting of the host explains such a
    /// failure.
    Other,
}

/// The kinds of namespaces that a node needs, as the sysctls `user.max_KIND_namespaces` name them.
const LIMITS: [&str; 6] = ["user", "mnt", "net", "pid", "ipc", "uts"];

/// Returns advice on the host's setting that has probably made this stage fail with `errno`. `read`
/// reads a file of `/proc`, and is a parameter so that tests can imitate other hosts.
fn remedy(stage: Stage, errno: Errno, read: impl Fn(&str) -> Option<String>) -> Option<String> {
    // `is` tests whether a sysctl has a value, and `set` words the advice to give it one.
    let is = |name: &str, value: &str| {
        let text = read(&format!("/proc/sys/{}", name.replace('.', "/")));
        text.is_some_and(|text| text.trim() == value)
    };
    let set = |name: &str, value: &str| format!("'sysctl -w {name}={value}' permits it");
    let (apparmor, debian) = (
        "kernel.apparmor_restrict_unprivileged_userns",
        "kernel.unprivileged_userns_clone",
    );
    // The mode 2 is `SECCOMP_MODE_FILTER`.
    let has_filter = read("/proc/self/status").is_some_and(|text| text.contains("Seccomp:\t2"));
    // The first matching arm wins. A setting that is known to apply precedes the general guesses.
    Some(match (stage, errno) {
        (Stage::Create | Stage::AsRoot, Errno::ENOSPC | Errno::EUSERS) => {
            let names = LIMITS.map(|kind| format!("user.max_{kind}_namespaces"));
            match names.iter().find(|name| is(name, "0")) {
                Some(name) => set(name, "10000"),
                None => format!("raise the sysctl that is exhausted: {}", names.join(", ")),
            }
        }
        (Stage::Create, Errno::EINVAL) => {
            "the kernel requires CONFIG_USER_NS, CONFIG_PID_NS and CONFIG_NET_NS".into()
        }
        (Stage::Other, _) => return None,
        (_, errno)
            if ![Errno::EPERM, Errno::EACCES, Errno::ENOSYS, Errno::EROFS].contains(&errno) =>
        {
            return None;
        }
        (Stage::Proc, _) => {
            "parts of /proc are masked; Docker requires '--security-opt systempaths=unconfined', \
             Podman '--security-opt unmask=ALL'"
                .into()
        }
        (Stage::AsRoot, _) => {
            "Docker requires '--cap-add SYS_ADMIN --cap-add NET_ADMIN' for root".into()
        }
        (Stage::Create, _) if is(debian, "0") => set(debian, "1"),
        (Stage::Create, _) if has_filter => {
            "a seccomp filter applies; Docker requires '--security-opt seccomp=unconfined', \
             a systemd service 'RestrictNamespaces=no'"
                .into()
        }
        _ if is(apparmor, "1") => set(apparmor, "0"),
        (Stage::Create, _) => "a chroot, or a policy of SELinux or AppArmor, forbids them".into(),
        (Stage::Privileges, _) => "a policy of SELinux or AppArmor may forbid it; Docker requires \
             '--security-opt apparmor=unconfined'"
            .into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedy_names_the_setting_of_the_machine() {
        let ubuntu = (
            "/proc/sys/kernel/apparmor_restrict_unprivileged_userns",
            "1\n",
        );
        let debian = ("/proc/sys/kernel/unprivileged_userns_clone", "0\n");
        let docker = ("/proc/self/status", "NoNewPrivs:\t0\nSeccomp:\t2\n");
        let limit = ("/proc/sys/user/max_net_namespaces", "0\n");
        for (stage, errno, (file, text), part) in [
            (
                Stage::Privileges,
                Errno::EPERM,
                ubuntu,
                "unprivileged_userns=0",
            ),
            (
                Stage::Create,
                Errno::EACCES,
                ubuntu,
                "unprivileged_userns=0",
            ),
            (Stage::Create, Errno::EPERM, debian, "userns_clone=1"),
            (Stage::Create, Errno::EPERM, docker, "seccomp=unconfined"),
            (Stage::Proc, Errno::EPERM, docker, "systempaths=unconfined"),
            (
                Stage::Create,
                Errno::ENOSPC,
                limit,
                "max_net_namespaces=10000",
            ),
        ] {
            let remedy = remedy(stage, errno, |path| (path == file).then(|| text.into()));
            assert!(remedy.is_some_and(|remedy| remedy.contains(part)), "{part}");
        }
        assert_eq!(remedy(Stage::Create, Errno::ENOMEM, |_| None), None);
        assert_eq!(remedy(Stage::Other, Errno::EACCES, |_| None), None);
    }
}
