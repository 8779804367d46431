//! The keys that corosync 3.1.7 and corosync-qdevice 3.0 read, and those of other versions.

/// A section, whether the keys change quorum or timing, and their names.
const KNOWN: [(&str, bool, &str); 18] = [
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

/// Keys and sections that only corosync 2 and its predecessor read, and the keys that replace them.
const OLDER: [(&str, Option<&str>); 10] = [
    ("totem.rrp_mode", Some("totem.link_mode")),
    ("totem.rrp_", None),
    (
        "totem.interface.ringnumber",
        Some("totem.interface.linknumber"),
    ),
    ("totem.vsftype", None),
    ("totem.crypto_type", Some("totem.crypto_model")),
    ("qb.ipc_type", Some("system.qb_ipc_type")),
    ("compatibility", None),
    ("service.", None),
    ("amf.", None),
    ("aisexec.", None),
];

/// All keys, and whether they change quorum or timing.
pub(super) fn all() -> impl Iterator<Item = (String, bool)> {
    KNOWN.into_iter().flat_map(|(section, matters, names)| {
        names
            .split(' ')
            .map(move |name| (format!("{section}.{name}"), matters))
    })
}

/// Whether a key changes quorum or timing; `None` if it is not read.
pub(super) fn matters(path: &str) -> Option<bool> {
    let (section, name) = path.rsplit_once('.')?;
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
    row.map(|(_, matters, _)| *matters)
}

/// For a key of a version before 3, the key that replaces it, if any.
pub(super) fn older(path: &str) -> Option<Option<&'static str>> {
    let is_it = |key: &str| key == path || key.ends_with(['.', '_']) && path.starts_with(key);
    OLDER
        .iter()
        .find(|(key, _)| is_it(key))
        .map(|(_, new)| *new)
}
