//! Lists the keys of corosync.conf that corosync 3.1.7 and corosync-qdevice 3.0 read, the keys
//! that administration tools keep there, and the keys that only older versions read.

/// The keys that corosync, corosync-qdevice or an administration tool reads. A row has a section,
/// whether the row's keys affect quorum or timing, and the keys' names separated by spaces.
const KNOWN: [(&str, bool, &str); 19] = [
    (
        "totem",
        true,
        "token token_coefficient token_retransmit token_retransmits_before_loss_const hold join \
         send_join consensus merge downcheck fail_recv_const seqno_unchanged_const \
         heartbeat_failures_allowed max_network_delay miss_count_const link_mode",
    ),
    (
        "totem",
        false,
        "version cluster_name config_version transport ip_version netmtu nodeid threads \
         clear_node_high_bit secauth crypto_model crypto_cipher crypto_hash keyfile key \
         token_warning window_size max_messages block_unlisted_ips \
         cancel_token_hold_on_retransmit knet_pmtud_interval knet_mtu knet_compression_model \
         knet_compression_level knet_compression_threshold",
    ),
    // pcs writes this key, which corosync only stores.
    ("totem", false, "cluster_uuid"),
    (
        "totem.interface",
        true,
        "knet_ping_interval knet_ping_timeout knet_ping_precision knet_pong_count",
    ),
    (
        "totem.interface",
        false,
        "linknumber knet_link_priority knet_transport bindnetaddr broadcast mcastaddr mcastport ttl",
    ),
    ("totem.interface.member", false, "memberaddr"),
    (
        "nodelist.node",
        true,
        "quorum_votes nodeid ring0_addr ring1_addr ring2_addr ring3_addr ring4_addr ring5_addr \
         ring6_addr ring7_addr",
    ),
    ("nodelist.node", false, "name datacenterid"),
    (
        "quorum",
        true,
        "provider expected_votes votes two_node wait_for_all last_man_standing \
         last_man_standing_window auto_tie_breaker auto_tie_breaker_node allow_downscale \
         expected_votes_tracking",
    ),
    ("quorum.device", true, "model votes timeout sync_timeout"),
    (
        "quorum.device.net",
        true,
        "host port algorithm tie_breaker connect_timeout keep_active_partition_tie_breaker",
    ),
    ("quorum.device.net", false, "tls force_ip_version"),
    (
        "quorum.device.heuristics",
        true,
        "mode timeout sync_timeout interval",
    ),
    (
        "logging",
        false,
        "timestamp fileline function_name blackbox to_stderr to_syslog to_logfile to_file logfile \
         logfile_priority syslog_facility syslog_priority syslog_level debug",
    ),
    (
        "system",
        false,
        "qb_ipc_type sched_rr priority move_to_root_cgroup allow_knet_handle_fallback state_dir",
    ),
    ("resources", true, "watchdog_timeout"),
    ("resources", false, "watchdog_device"),
    ("nozzle", false, "name ipaddr ipprefix macaddr"),
    ("uidgid", false, "uid gid"),
];

/// Returns the full name of every key in [`KNOWN`], such as `totem.token`.
pub(super) fn all() -> impl Iterator<Item = String> {
    KNOWN.into_iter().flat_map(|(section, _, names)| {
        let names = names.split(' ');
        names.map(move |name| format!("{section}.{name}"))
    })
}

/// Returns whether the key with this path affects quorum or timing, or `None` if no program reads
/// the key.
pub(super) fn affects_quorum_or_timing(path: &str) -> Option<bool> {
    let (section, name) = path.rsplit_once('.')?;
    // Some sections have keys with free names, or share the keys of another section.
    let section = match section {
        "quorum.device.heuristics" if name.starts_with("exec_") => return Some(true),
        "logging.logger_subsys" | "logging.logging_daemon" => match name {
            "subsys" | "name" => return Some(false),
            _ => "logging",
        },
        _ if section.starts_with("resources.") => return Some(false),
        _ => section,
    };
    let mut rows = KNOWN.iter().filter(|(other, ..)| *other == section);
    let row = rows.find(|(.., names)| names.split(' ').any(|other| other == name));
    row.map(|(_, affects, _)| *affects)
}

/// Returns whether only corosync 2 or its predecessor reads the key with this path.
pub(super) fn is_obsolete(path: &str) -> bool {
    let prefixes = ["totem.rrp_", "service.", "amf.", "aisexec."];
    replacement(path).is_some()
        || matches!(path, "totem.vsftype" | "compatibility")
        || prefixes.iter().any(|prefix| path.starts_with(prefix))
}

/// Returns the key of corosync 3 that replaces an obsolete key.
pub(super) fn replacement(path: &str) -> Option<&'static str> {
    match path {
        "totem.rrp_mode" => Some("totem.link_mode"),
        "totem.interface.ringnumber" => Some("totem.interface.linknumber"),
        "totem.crypto_type" => Some("totem.crypto_model"),
        "qb.ipc_type" => Some("system.qb_ipc_type"),
        _ => None,
    }
}
