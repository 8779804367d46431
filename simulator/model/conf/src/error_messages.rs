//! The catalogue of errors for which corosync 3.1.7 rejects a configuration, in the order of
//! corosync's checks.
//!
//! Each error has two texts. The first is corosync's own message, word for word. The second is
//! Quorate's explanation, which also says how to correct the file. A row of `problems!` declares a
//! variant of `Problem` with both texts:
//!
//! ```text
//! Variant: "corosync's message", "Quorate's explanation";
//! ```
//!
//! In both texts, `{0}`, `{1}`, … stand for the values that the check passes to `Rejection::new`.
//! The two texts share one list of values, and each may use only some of them.

use quorate_engine::ConfigError as QuorumError;

use Problem::*;

macro_rules! problems {
    ($($name:ident: $message:literal, $reason:literal;)*) => {
        /// A kind of error for which corosync rejects a configuration.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(crate) enum Problem {
            $($name,)*
            /// votequorum refuses the options of the section `quorum`, so the daemon does not
            /// start.
            Quorum(QuorumError),
        }

        impl Problem {
            /// Returns corosync's message, with its placeholders not filled in.
            pub(crate) fn message(self) -> &'static str {
                match self {
                    $(Problem::$name => $message,)*
                    Problem::Quorum(error) => error.corosync_message(),
                }
            }

            /// Returns Quorate's explanation, with `values` filled in.
            pub(crate) fn reason(self, values: &[String]) -> String {
                match self {
                    $(Problem::$name => fill($reason, values),)*
                    Problem::Quorum(error) => error.to_string(),
                }
            }
        }

        const LISTED: &[Problem] = &[$(Problem::$name,)*];
    };
}

problems! {
    // The headings name the source file of corosync that reports the errors below them.
    //
    // coroparse.c: lines and sections
    Unreadable: "Can't read file {0}: {1}", "{1}; expected a corosync.conf";
    LineTooLong: "Line too long", "longer than 510 bytes; shorten the line, comments included";
    SectionWithoutName: "Missing section name before opening bracket '{'",
        "section without a name; expected 'name {'";
    TextAfterOpening: "Extra characters after opening bracket '{'",
        "text after '{'; expected the end of the line";
    SectionPathTooLong: "Start of section makes total cmap path too long",
        "the names of the open sections have more than 254 bytes; shorten them";
    KeyPathTooLong: "New key makes total cmap path too long",
        "the full key has more than 254 bytes; shorten it";
    TextAroundClosing: "Extra characters before or after closing bracket '}'",
        "text next to '}'; expected '}' on a line of its own";
    UnexpectedClosing: "Unexpected closing brace", "'}' without an open section; remove it";
    UnknownLine: "Line is not opening or closing section or key value",
        "expected 'name {', 'name: value' or '}'";
    MissingClosing: "Missing closing brace", "section without a closing '}'; add it";
    // coroparse.c: keys and values
    NotInteger:
        "Value of key \"{0}\" is expected to be integer in range ({1}..{2}), but \"{3}\" was given",
        "{0}: expected a number from {1} to {2}, found '{3}'";
    NotUnsigned: "Assertion `safe_atoq_range(val_type, &min_val, &max_val) == 0' failed.",
        "{0}: expected a number, found '{1}'; corosync aborts";
    KeyName: "Can't store key \"{0}\" into icmap, returned error is CS_ERR_NAME_TOO_LONG",
        "{0}: invalid key; expected 3 to 255 letters, digits or . _ - / :";
    IpVersion: "Invalid ip_version type",
        "totem.ip_version: expected ipv4, ipv6, ipv6-4 or ipv4-6, found '{0}'";
    CryptoModel: "Invalid crypto model. Should be nss or openssl",
        "totem.crypto_model: expected nss or openssl, found '{0}'";
    CryptoCipher: "Invalid cipher type. Should be none, aes256, aes192 or aes128",
        "totem.crypto_cipher: expected none, aes256, aes192 or aes128, found '{0}'";
    CryptoHash: "Invalid hash type. Should be none, md5, sha1, sha256, sha384 or sha512",
        "totem.crypto_hash: expected none, md5, sha1, sha256, sha384 or sha512, found '{0}'";
    CompressionModel:
        "Invalid compression model. Should be zlib, lz4, lz4hc, lzo2, lzma, bzip2 or zstd",
        "totem.knet_compression_model: expected zlib, lz4, lz4hc, lzo2, lzma, bzip2 or zstd, \
         found '{0}'; remove the key to disable compression";
    IpcType: "Invalid system.qb_ipc_type",
        "system.qb_ipc_type: expected native, shm or socket, found '{0}'";
    SchedRr: "Invalid system.sched_rr value", "system.sched_rr: expected yes or no, found '{0}'";
    RootCgroup: "Invalid system.move_to_root_cgroup",
        "system.move_to_root_cgroup: expected yes, no or auto, found '{0}'";
    HandleFallback: "Invalid system.allow_knet_handle_fallback",
        "system.allow_knet_handle_fallback: expected yes or no, found '{0}'";
    LoggerWithoutSubsys: "No subsys key in logger_subsys directive",
        "logging.logger_subsys: requires the key subsys";
    LoggerWithoutName: "No name key in logging_daemon directive",
        "logging.logging_daemon: requires the key name";
    UnknownUser:
        "The '{0}' user is not found in /etc/passwd, please read the documentation.",
        "uidgid.uid: no user '{0}' on this machine; create it or give the number";
    UnknownGroup:
        "The '{0}' group is not found in /etc/group, please read the documentation.",
        "uidgid.gid: no group '{0}' on this machine; create it or give the number";
    UidgidKey: "uidgid: Only uid and gid are allowed items",
        "uidgid: unknown key '{0}'; expected uid or gid";
    MemberKey: "Only memberaddr is allowed in member section",
        "totem.interface.member: unknown key '{0}'; expected memberaddr";
    // logconfig.c
    LogFileline: "unknown value for fileline", "logging.fileline: expected on or off, found '{0}'";
    LogFunctionName: "unknown value for function_name",
        "logging.function_name: expected on or off, found '{0}'";
    LogTimestamp: "unknown value for timestamp",
        "logging.timestamp: expected on, off or hires, found '{0}'";
    LogBlackbox: "unknown value for blackbox", "logging.blackbox: expected on or off, found '{0}'";
    LogSubsystem: "unable to create new logging subsystem",
        "{0}: a name has at most 63 bytes, and there are at most 17 besides corosync's own";
    LogTarget: "unknown value for {0}", "{1}: expected yes or no, found '{2}'";
    LogFacility: "unknown syslog facility specified",
        "{0}: expected a facility such as daemon or local0, found '{1}'";
    LogLevel: "unknown syslog level specified",
        "{0}: expected a priority such as info or warning, found '{1}'";
    LogPriority: "unknown syslog priority specified",
        "{0}: expected a priority such as info or warning, found '{1}'";
    LogFile: "Can't open logfile '{0}' for reason: {1} ({3})",
        "{2}: '{0}': {1}; create the directory or use --other-machine";
    LogFilePriority: "unknown logfile priority specified",
        "{0}: expected a priority such as info or warning, found '{1}'";
    LogDebug: "unknown value for debug", "{0}: expected on, off or trace, found '{1}'";
    // main.c
    StateDir: "Cannot chdir to state directory {0}. {1}",
        "system.state_dir: '{0}': {1}; create the directory or use --other-machine";
    // totemconfig.c: totem_config_read
    Transport: "Invalid transport type. Should be udpu, udp or knet",
        "totem.transport: expected knet, udpu or udp, found '{0}'";
    CipherWithoutHash: "crypto_cipher requires crypto_hash with value other than none",
        "totem.crypto_cipher: requires totem.crypto_hash; set it to sha256, for example";
    KeyFileMissing: "Could not open {0}: {1}",
        "the authentication key {0} can't be read: {1}; create it with corosync-keygen, turn \
         encryption off, or use --other-machine";
    KeyFileUnreadable: "Could not read {0}: {1}",
        "the authentication key {0} can't be read: {1}; create it with corosync-keygen";
    KeyFileShort: "Could only read {1} bits of minimum 1024 bits from {0}.",
        "the authentication key {0} has {1} bits; it needs 1024, see corosync-keygen";
    KeyShort: "key is too short", "totem.key: {0} bytes; expected at least 127";
    LinkModeLong: "totem.link_mode is too long",
        "totem.link_mode: expected passive, active or rr, found '{0}'";
    LinkNumber: "parse error in config: interface ring number {0} is bigger than allowed maximum 7",
        "link {0}: the highest link number is 7";
    BindAddress: "failed to parse bindnet address '{0}'",
        "'{0}' is not {1}; correct it{2}";
    MulticastAddress: "failed to parse mcast address '{0}'", "'{0}' is not {1}; correct it";
    LinkTransport: "Unrecognised knet_transport. expected 'udp' or 'sctp'",
        "totem.interface.knet_transport: expected udp or sctp, found '{0}'";
    NodeAddress: "failed to parse node address '{0}'",
        "'{0}' is not {1}; correct it{2}";
    LocalIdMissing: "Knet requires an explicit nodeid for the local node",
        "nodeid: missing; add a number from 1 to 65535";
    LocalIdIpv6: "An IPV6 network requires that a node ID be specified",
        "nodeid: missing, and '{0}' is not an IPv4 address to make it of; add a number above 0";
    IdIpv6: "An IPV6 network requires that a node ID be specified for address '{0}'.",
        "nodeid: missing, and '{1}' is not an IPv4 address to make it of; add a number above 0";
    IdMissing: "Knet requires an explicit nodeid to be specified for address '{0}'.",
        "nodeid: missing; add a number from 1 to 65535";
    IdTooHigh: "Knet requires nodeid to be less than 65536 for address '{0}'.",
        "nodeid: {1} is above 65535, the highest id with the transport knet";
    // totemconfig.c: totem_config_validate
    NoInterfaces: "No interfaces defined", "no node has an address; add ring0_addr to every node";
    NoLocalNode: "No valid name found for local host",
        "nodelist: missing or without name and ring0_addr in its first node; add the nodes";
    NoMulticastAddress: "No multicast address specified for interface {0}",
        "no multicast address; set totem.cluster_name or totem.interface.mcastaddr";
    NoPort: "No multicast port specified for interface {0}",
        "totem.interface.mcastport: 0 is not a port; remove the key or expected 1 to 65535";
    LinkNotLocal: "No multicast port specified for interface {0}",
        "link {0}: missing on {1}; add ring{0}_addr there, or remove the link";
    TtlWithoutMulticast: "Can only set ttl on multicast transport types for interface {0}",
        "totem.interface.ttl: only for the transport udp; remove the key";
    PriorityWithoutKnet: "Can only set link priority on knet transport type for interface {0}",
        "totem.interface.knet_link_priority: only for the transport knet; remove the key";
    MulticastFamily:
        "Multicast address family does not match bind address family for interface {0}",
        "the multicast address and the node's address are of different IP versions";
    NotMulticast: "mcastaddr is not a correct multicast address for interface {0}",
        "totem.interface.mcastaddr: not a multicast address; use 239.192.0.0 to 239.255.255.255";
    Version: "This totem parser can only parse version 2 configurations.",
        "totem.version: expected 2";
    // totemconfig.c: totem_volatile_config_validate, and then the rest of totem_config_validate
    NetworkDelay: "The max_network_delay parameter ({0} ms) may not be less than ({1} ms).",
        "totem.max_network_delay: {0} ms; expected at least {1}";
    Token: "The token timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.token: {0} ms; expected at least {1}";
    TokenWarning: "The token warning parameter ({0}%) must be between 0 (disabled) and 100.",
        "totem.token_warning: expected 0 to 100 percent, found {0}";
    TokenRetransmit:
        "The token retransmit timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.token_retransmit: {0} ms; expected at least {1}";
    TokenRetransmits: "Not appropriate token or token_retransmits_before_loss_const value set",
        "the token is sent again after {0} ms; raise totem.token or lower \
         totem.token_retransmits_before_loss_const until it is {1}";
    TokenHold: "The token hold timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.hold: {0} ms; expected at least {1}";
    Join: "The join timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.join: {0} ms; expected at least {1}";
    Consensus: "The consensus timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.consensus: {0} ms; expected at least {1}";
    ConsensusBelowJoin:
        "The consensus timeout parameter ({0} ms) may not be less than join timeout ({1} ms).",
        "totem.consensus: {0} ms; expected at least the join timeout of {1}";
    Merge: "The merge timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.merge: {0} ms; expected at least {1}";
    Downcheck: "The downcheck timeout parameter ({0} ms) may not be less than ({1} ms).",
        "totem.downcheck: {0} ms; expected at least {1}";
    NodeWithoutName: "for a multi-link configuration, all nodes must have a 'name' attribute",
        "name: missing; with several links every node requires one";
    LinksDiffer: "Not all nodes have the same number of links",
        "link {0}: missing on {1}; add ring{0}_addr there, or remove the link";
    FamiliesDiffer: "Nodes for link {0} have different IP families (compared {1} with {2})",
        "{1} and {2} are of different IP versions; a link uses one of them";
    DuplicateId: "Nodeid {0} appears twice in corosync.conf",
        "nodeid: {0} belongs to an earlier node; give every node its own";
    LinkMode:
        "The Knet link mode \"{0}\" specified is invalid.  It must be active, passive or rr.",
        "totem.link_mode: expected passive, active or rr, found '{0}'";
    TooManyLinks: "{0} is too many configured interfaces for non-Knet transport.",
        "{0} links, but only the transport knet has more than one; remove the others";
    CryptoWithoutKnet: "crypto_cipher & crypto_hash are only valid for the Knet transport.",
        "encryption is for the transport knet only; turn it off or change totem.transport";
    // Accepted by corosync -t, but the daemon does not start.
    Priority: "Priority value {0} is invalid",
        "system.priority: expected max, min or a number, found '{0}'";
    Provider: "Invalid quorum provider", "quorum.provider: expected corosync_votequorum, found '{0}'";
    Window: "Assertion `check >= 0' failed.",
        "totem.window_size: {0} and totem.max_messages {1} are above 16384 together; corosync \
         aborts";
    // totemconfig.c: only at a reload
    AddressChanged:
        "To reconfigure an interface it must be deleted and recreated. A working interface needs \
         to be available to corosync at all times",
        "{0} differs from the running configuration; remove the link, reload, and add it again";
}

impl Problem {
    /// Returns whether `corosync -t` accepts a file with this error, although the daemon refuses to
    /// start with it.
    pub(super) fn passes_test(self) -> bool {
        matches!(self, Priority | Provider | Quorum(_) | Window)
    }

    /// Returns whether this error keeps the parser from reading a line or from matching a section's
    /// braces.
    pub(super) fn is_syntax_error(self) -> bool {
        matches!(
            self,
            LineTooLong
                | MissingClosing
                | SectionPathTooLong
                | SectionWithoutName
                | TextAfterOpening
                | TextAroundClosing
                | UnexpectedClosing
                | UnknownLine
        )
    }

    /// Returns whether this error can be a mere consequence of an earlier syntax error. The parser
    /// does not report such an error after a syntax error.
    pub(super) fn may_follow_syntax_error(self) -> bool {
        matches!(
            self,
            KeyName | LoggerWithoutName | LoggerWithoutSubsys | MissingClosing | UnexpectedClosing
        )
    }

    /// Returns whether this error leaves an address or a node id unknown. The list of nodes on a
    /// link may then be incomplete. The checks that compare those lists are skipped, because they
    /// would report false errors.
    pub(super) fn loses_member(self) -> bool {
        matches!(
            self,
            BindAddress
                | IdIpv6
                | IdMissing
                | IdTooHigh
                | LocalIdIpv6
                | LocalIdMissing
                | MulticastAddress
                | NodeAddress
        )
    }

    /// Returns every kind of error that corosync reports, including the errors of votequorum.
    pub(crate) fn all() -> impl Iterator<Item = Problem> {
        let quorum = QuorumError::ALL.iter().copied().map(Problem::Quorum);
        LISTED.iter().copied().chain(quorum)
    }
}

/// Replaces the placeholders `{0}`, `{1}`, … in `text` by `values`. Any other brace stays as it is.
pub(super) fn fill(text: &str, values: &[String]) -> String {
    let mut parts = text.split('{');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let value = part.split_once('}').and_then(|(number, rest)| {
            let number: usize = number.parse().ok()?;
            Some((values.get(number)?, rest))
        });
        match value {
            Some((value, rest)) => filled.extend([value, rest]),
            None => filled.extend(["{", part]),
        }
    }
    filled
}
