//! The expected results of each case with the original library and with ours.

use quorate_testkit::CProgram;

use Ends::{Crashing, Never, With};

/// The program that runs the case named by its first argument.
pub(crate) fn program(name: &str) -> CProgram {
    [
        "cases",
        "arguments",
        "threads",
        "callbacks",
        "forks",
        "system",
        "daemon",
        "quorum",
        "cmap",
        "cfg",
        "cpg",
    ]
    .iter()
    .fold(CProgram::new(name), |program, file| {
        program.source(&format!("tests/host_programs/{file}.c"))
    })
    .link("votequorum")
    .link("quorum")
    .link("cmap")
    .link("cfg")
    .link("cpg")
}

/// The expected end of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ends {
    /// It succeeds and prints this.
    With(&'static str),
    /// It crashes, by SIGSEGV or SIGABRT.
    Crashing,
    /// It hangs until SIGALRM.
    Never,
}

/// The original is not run, because its behaviour varies.
const VARIES: Option<Ends> = None;

pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) original: Option<Ends>,
    pub(crate) ours: Ends,
}

const fn case(name: &'static str, original: Ends, ours: Ends) -> Case {
    Case {
        name,
        original: Some(original),
        ours,
    }
}

const fn varies(name: &'static str, ours: Ends) -> Case {
    Case {
        name,
        original: VARIES,
        ours,
    }
}

pub(crate) const CASES: [Case; 90] = [
    case(
        "initialize_null_handle_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "initialize_null_callbacks_is_accepted",
        With("CS_OK CS_OK CS_OK\n"),
        With("CS_OK CS_OK CS_OK\n"),
    ),
    case(
        "initialize_null_callback_members_are_skipped",
        With("CS_OK CS_OK CS_OK CS_OK CS_ERR_TRY_AGAIN\n"),
        With("CS_OK CS_OK CS_OK CS_OK CS_ERR_TRY_AGAIN\n"),
    ),
    case(
        "getinfo_null_info_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "fd_get_null_fd_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "context_get_null_context_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_register_null_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_unregister_null_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_update_null_old_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_update_null_new_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_poll_null_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "qdevice_master_wins_null_name_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "invalid_argument_is_reported_before_bad_handle",
        With(
            "CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM\n",
        ),
        With(
            "CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM\n",
        ),
    ),
    case(
        "failed_call_writes_no_output",
        With("CS_ERR_NOT_EXIST written CS_ERR_BAD_HANDLE untouched CS_ERR_BAD_HANDLE untouched\n"),
        With(
            "CS_ERR_NOT_EXIST untouched CS_ERR_BAD_HANDLE untouched CS_ERR_BAD_HANDLE untouched\n",
        ),
    ),
    case(
        "getinfo_device_name_is_padded_with_zeros",
        With("CS_OK 0 zeros\n"),
        With("CS_OK 0 zeros\n"),
    ),
    case(
        "initialize_without_daemon_writes_no_handle",
        With("CS_ERR_LIBRARY written\n"),
        With("CS_ERR_LIBRARY untouched\n"),
    ),
    case(
        "handle_with_wildcard_check_is_refused",
        With("shape CS_OK\n"),
        With("shape CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "handles_are_not_predictable",
        With("predictable\n"),
        With("random\n"),
    ),
    case(
        "initialize_leaves_random_sequence_alone",
        With("shifted\n"),
        With("same\n"),
    ),
    case(
        "getinfo_from_two_threads_answers_each",
        With("wrong answers\n"),
        With("right answers\n"),
    ),
    case(
        "finalize_ends_blocking_dispatch",
        Never,
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case("calls_work_on_64_kib_stack", Crashing, With(SMALL_STACK)),
    case(
        "calls_use_at_most_16_kib_of_stack",
        Crashing,
        With("16 KiB or less\n"),
    ),
    case(
        "finalize_in_callback_ends_dispatch",
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "callback_may_call_every_function",
        With(REENTRANT),
        With(REENTRANT),
    ),
    case(
        "events_beyond_ring_size_are_kept_in_order",
        With(BURST),
        With(BURST),
    ),
    case(
        "cancelled_dispatch_loses_nothing",
        With("cancelled usable 1 finalize CS_OK\n"),
        With("cancelled usable 1 finalize CS_OK\n"),
    ),
    case(
        "cancelled_getinfo_leaves_connection_usable",
        With("cancelled, usable 1\n"),
        With("cancelled, usable 1\n"),
    ),
    case(
        "forked_child_exit_leaves_parent_usable",
        With("child 0 usable 1\n"),
        With("child 0 usable 1\n"),
    ),
    case(
        "forked_child_finalize_leaves_parent_usable",
        With("child CS_OK usable 0\n"),
        With("child CS_OK usable 1\n"),
    ),
    case(
        "forked_child_call_on_inherited_handle",
        With("getinfo CS_OK dispatch CS_ERR_TRY_AGAIN grandchild CS_OK usable 1\n"),
        With("getinfo CS_OK dispatch CS_ERR_TRY_AGAIN grandchild CS_OK usable 1\n"),
    ),
    case(
        "forked_child_opens_own_connection",
        With("child usable 1 usable 1\n"),
        With("child usable 1 usable 1\n"),
    ),
    varies(
        "fork_while_threads_call_never_blocks_child",
        With("200 of 200 children right, usable 1\n"),
    ),
    varies(
        "forked_child_with_threads_opens_own_connection",
        With("0 children failed\n"),
    ),
    varies(
        "fork_in_callback_child_returns_to_dispatch",
        With("child's dispatch CS_OK, dispatch CS_OK usable 1\n"),
    ),
    case(
        "initialize_interrupted_by_signals_succeeds",
        With("some failed, signals\n"),
        With("none failed, signals\n"),
    ),
    case(
        "calls_interrupted_by_signals_succeed",
        With("none failed, signals\n"),
        With("none failed, signals\n"),
    ),
    case(
        "initialize_without_address_space_returns_no_memory",
        With("some without memory, descriptors lost: some, at last CS_OK\n"),
        With("some without memory, descriptors lost: none, at last CS_OK\n"),
    ),
    varies(
        "initialize_with_file_size_limit_0_succeeds",
        With("initialize CS_OK, usable 1, descriptors lost 0\n"),
    ),
    case(
        "executed_program_inherits_no_descriptor",
        With("executed 1, sockets 0\n"),
        With("executed 1, sockets 0\n"),
    ),
    case("fork_in_every_connection_state", With(FORKS), With(FORKS)),
    case(
        "initialize_without_descriptors_returns_library",
        With("CS_ERR_LIBRARY stdin closed, some lost, at last CS_ERR_LIBRARY\n"),
        With("CS_ERR_LIBRARY stdin open, none lost, at last CS_OK\n"),
    ),
    case(
        "connection_uses_3120_kib_of_shared_memory",
        With("3120 KiB\n"),
        With("3120 KiB\n"),
    ),
    case(
        "initialize_with_full_dev_shm_returns_no_space",
        With("initialize CS_ERR_NO_SPACE, then usable 1, nothing left over\n"),
        With("initialize CS_ERR_NO_SPACE, then usable 1, nothing left over\n"),
    ),
    case(
        "initialize_without_dev_shm_returns_not_exist",
        With("initialize CS_ERR_NOT_EXIST, descriptors lost 0\n"),
        With("initialize CS_ERR_NOT_EXIST, descriptors lost 0\n"),
    ),
    case(
        "initialize_with_read_only_dev_shm_returns_library",
        With("initialize CS_ERR_LIBRARY, descriptors lost 0\n"),
        With("initialize CS_ERR_LIBRARY, descriptors lost 0\n"),
    ),
    case(
        "truncated_ring_file_does_no_harm",
        Crashing,
        With("directories 1, names 0, usable 1\n"),
    ),
    case(
        "ring_file_truncated_by_root_raises_sigbus",
        Crashing,
        Crashing,
    ),
    case(
        "connection_maps_three_rings",
        With("data 6, usable 1\n"),
        With("data 3, usable 1\n"),
    ),
    case("stopped_daemon_returns_timeout", Never, With(STOPPED)),
    case(
        "daemon_killed_during_call_returns_library",
        With("getinfo CS_ERR_LIBRARY\nfinalize CS_OK\n"),
        With("getinfo CS_ERR_LIBRARY\nfinalize CS_OK\n"),
    ),
    case(
        "daemon_killed_during_dispatch_returns_library",
        With(KILLED_IDLE),
        With(KILLED_IDLE),
    ),
    case(
        "daemon_killed_with_queued_events_delivers_them",
        With("CS_OK\ndispatch CS_ERR_LIBRARY\nagain CS_ERR_LIBRARY\n"),
        With(KILLED_WITH_EVENTS),
    ),
    case(
        "daemon_killed_leaves_no_files",
        With("finalize CS_OK directories 1 then 1\n"),
        With("finalize CS_OK directories 1 then 0\n"),
    ),
    case(
        "daemon_killed_raises_no_sigpipe",
        With("getinfo CS_ERR_LIBRARY\n"),
        With("getinfo CS_ERR_LIBRARY\n"),
    ),
    case(
        "quorum_initialize_null_handle_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "quorum_getquorate_null_result_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "quorum_fd_get_null_fd_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "quorum_context_get_null_context_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "quorum_initialize_without_daemon_writes_no_result",
        With("CS_ERR_LIBRARY written 9\n"),
        With("CS_ERR_LIBRARY untouched 9\n"),
    ),
    case(
        "quorum_finalize_ends_blocking_dispatch",
        Never,
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "quorum_dispatch_works_on_64_kib_stack",
        Crashing,
        With("quorate 1 nodes 1 CS_OK\n"),
    ),
    case(
        "quorum_unread_events_cause_no_overread_in_daemon",
        With("less than 1 MiB at once\n"),
        With("less than 1 MiB at once\n"),
    ),
    case(
        "cmap_initialize_null_handle_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cmap_fd_get_null_fd_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cmap_get_without_room_writes_nothing",
        With("CS_OK written\n"),
        With("CS_ERR_INVALID_PARAM untouched\n"),
    ),
    case("cmap_get_into_large_buffer_returns", Never, With("CS_OK\n")),
    case(
        "cmap_dispatch_unknown_flag_returns_invalid_param",
        Never,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cmap_iter_init_long_prefix_leaks_nothing",
        With("CS_ERR_NAME_TOO_LONG CS_OK lost: descriptors 1, rings 9, memory none\n"),
        With("CS_ERR_NAME_TOO_LONG CS_OK lost: descriptors 0, rings 0, memory none\n"),
    ),
    case(
        "cmap_initialize_unknown_map_leaks_nothing",
        With("CS_ERR_NOT_EXIST lost: descriptors 1, rings 9, memory none\n"),
        With("CS_ERR_NOT_EXIST lost: descriptors 0, rings 0, memory none\n"),
    ),
    case(
        "cmap_finalize_ends_blocking_dispatch",
        Never,
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "cmap_functions_work_on_64_kib_stack",
        Crashing,
        With("16383 16384 bytes CS_OK\n"),
    ),
    varies(
        "cmap_tracks_in_threads_report_each_change",
        With("complete in 4 threads\n"),
    ),
    case(
        "cfg_initialize_null_handle_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cfg_kill_node_null_reason_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cfg_replyto_shutdown_leaks_nothing",
        With("CS_OK CS_OK lost: descriptors 1, rings 9, memory none\n"),
        With("CS_OK CS_OK lost: descriptors 0, rings 0, memory none\n"),
    ),
    case(
        "cfg_dispatch_unknown_flag_returns_invalid_param",
        Never,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cfg_finalize_ends_blocking_dispatch",
        Never,
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "cfg_functions_work_on_64_kib_stack",
        Crashing,
        With("1 addresses, 1 links, CS_OK\n"),
    ),
    case(
        "cpg_initialize_null_handle_returns_invalid_param",
        Crashing,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cpg_initialize_unknown_flags_leaks_nothing",
        With("CS_ERR_INVALID_PARAM lost: descriptors 1, rings 9, memory none\n"),
        With("CS_ERR_INVALID_PARAM lost: descriptors 0, rings 0, memory none\n"),
    ),
    case(
        "cpg_dispatch_unknown_flag_returns_invalid_param",
        Never,
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cpg_mcast_many_parts_arrives",
        Crashing,
        With("CS_OK 100000 bytes\n"),
    ),
    case(
        "cpg_large_message_without_callback_is_skipped",
        Crashing,
        With("CS_OK CS_OK CS_OK\n"),
    ),
    case(
        "cpg_leave_other_name_leaves_joined_group",
        Never,
        With("CS_OK CS_OK\n"),
    ),
    case(
        "cpg_join_empty_name_returns_invalid_param",
        With("CS_OK\n"),
        With("CS_ERR_INVALID_PARAM\n"),
    ),
    case(
        "cpg_join_other_group_after_leave_returns_exist",
        Never,
        With("CS_ERR_EXIST\n"),
    ),
    case(
        "cpg_finalize_ends_blocking_dispatch",
        Never,
        With("finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n"),
    ),
    case(
        "cpg_functions_work_on_64_kib_stack",
        Crashing,
        With("1 members, 1500000 bytes, CS_OK\n"),
    ),
    varies(
        "cpg_lists_in_threads_are_complete",
        With("complete in 4 threads\n"),
    ),
];

/// Results of the child's getinfo with the inherited handle and with one of its own.
const FORKS: &str = "no connection: child CS_ERR_BAD_HANDLE CS_OK, parent CS_ERR_BAD_HANDLE\n\
    opened: child CS_OK CS_OK, parent CS_OK\n\
    events queued: child CS_OK CS_OK, parent CS_OK\n\
    \x20 event nodes context=0x7 ring=1.+0 nodes=1\n\
    \x20 event quorum context=0x7 quorate=1 nodes=1:1\n\
    dispatched: child CS_OK CS_OK, parent CS_OK\n\
    another thread waits: child CS_OK CS_OK, parent CS_OK\n\
    daemon killed: child CS_ERR_LIBRARY CS_ERR_LIBRARY, parent CS_ERR_LIBRARY\n\
    finalized: child CS_ERR_BAD_HANDLE CS_ERR_LIBRARY, parent CS_ERR_BAD_HANDLE\n";

const SMALL_STACK: &str = "CS_OK CS_OK CS_ERR_NOT_EXIST CS_ERR_NOT_EXIST CS_OK\n\
    \x20 event nodes context=0 ring=1.+0 nodes=1\n\
    \x20 event quorum context=0 quorate=1 nodes=1:1\n\
    CS_OK\n";

const BURST: &str = "not kept, 9 by one, then readable 1, in order 12000, not 0, not kept, then CS_ERR_TRY_AGAIN, \
                          readable 0, usable 1\n";
const REENTRANT: &str = "CS_OK CS_OK CS_OK CS_OK CS_OK CS_OK CS_ERR_NAME_NOT_FOUND CS_OK, \
    quorum at depth 1, nested CS_OK, dispatch CS_OK CS_ERR_TRY_AGAIN\n";

const STOPPED: &str = "getinfo CS_ERR_TIMEOUT\n\
    getinfo again CS_ERR_TIMEOUT\n\
    initialize CS_ERR_TIMEOUT\n\
    trackstop CS_ERR_NOT_EXIST\n\
    getinfo CS_OK node 1\n\
    getinfo of unknown node CS_ERR_NOT_EXIST\n\
    finalize CS_OK\n";

const KILLED_IDLE: &str = "dispatch CS_ERR_LIBRARY\npoll 1 hangup 1\n\
    getinfo 0 dispatch CS_ERR_LIBRARY finalize CS_OK\n";

const KILLED_WITH_EVENTS: &str = "CS_OK\n\
    \x20 event nodes context=0 ring=1.+0 nodes=1\n\
    \x20 event quorum context=0 quorate=1 nodes=1:1\n\
    dispatch CS_ERR_LIBRARY\nagain CS_ERR_LIBRARY\n";

pub(crate) const MODELS: &str = "unknown model CS_ERR_INVALID_PARAM untouched\n\
    no handle CS_ERR_INVALID_PARAM\n\
    no model CS_OK finalize CS_OK\n\
    model CS_OK\n\
    track CS_OK\n\
    \x20 event nodes context=0x1 ring=1.+0 nodes=1\n\
    \x20 event quorum context=0x1 quorate=1 nodes=1:1\n\
    dispatch CS_OK\n\
    get CS_ERR_INVALID_PARAM untouched\n\
    get into nothing CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM\n\
    set CS_ERR_INVALID_PARAM\n\
    set nothing CS_ERR_INVALID_PARAM\n\
    set most CS_ERR_INVALID_PARAM\n\
    set too much CS_ERR_INVALID_PARAM\n\
    bad handle CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE\n\
    finalize CS_OK\n";
