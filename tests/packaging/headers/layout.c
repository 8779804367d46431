/*
 * Asserts the ABI of the headers: sizes, offsets and types. Compiled as C11 against our headers and the
 * original's.
 */
#include <stddef.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

#define SIZE(type, size) _Static_assert(sizeof(type) == (size), #type)
#define AT(type, member, offset) \
	_Static_assert(offsetof(type, member) == (offset), #type "." #member)
#define SAME(one, other) _Static_assert(__builtin_types_compatible_p(one, other), #one)
#define VALUE(name, value) _Static_assert((name) == (value), #name)

SIZE(cs_error_t, 4);
SIZE(cs_dispatch_flags_t, 4);
SIZE(cs_name_t, 258);
AT(cs_name_t, value, 2);
SIZE(cs_version_t, 3);
AT(cs_version_t, releaseCode, 0);
AT(cs_version_t, majorVersion, 1);
AT(cs_version_t, minorVersion, 2);
SAME(cs_time_t, int64_t);
SAME(__typeof__(cs_strerror), const char *(cs_error_t));
SAME(__typeof__(qb_to_cs_error), cs_error_t(int));
SAME(__typeof__(hdb_error_to_cs), cs_error_t(int));
SAME(__typeof__(cs_timestamp_get()), uint64_t);

SAME(votequorum_handle_t, uint64_t);
SIZE(struct votequorum_info, 292);
AT(struct votequorum_info, node_id, 0);
AT(struct votequorum_info, node_state, 4);
AT(struct votequorum_info, node_votes, 8);
AT(struct votequorum_info, node_expected_votes, 12);
AT(struct votequorum_info, highest_expected, 16);
AT(struct votequorum_info, total_votes, 20);
AT(struct votequorum_info, quorum, 24);
AT(struct votequorum_info, flags, 28);
AT(struct votequorum_info, qdevice_votes, 32);
AT(struct votequorum_info, qdevice_name, 36);
SAME(__typeof__(((struct votequorum_info *)0)->node_id), unsigned int);
SAME(__typeof__(((struct votequorum_info *)0)->qdevice_name), char[255]);
SIZE(votequorum_node_t, 8);
AT(votequorum_node_t, nodeid, 0);
AT(votequorum_node_t, state, 4);
SIZE(votequorum_ring_id_t, 16);
AT(votequorum_ring_id_t, nodeid, 0);
AT(votequorum_ring_id_t, seq, 8);
SIZE(votequorum_callbacks_t, 24);
AT(votequorum_callbacks_t, votequorum_quorum_notify_fn, 0);
AT(votequorum_callbacks_t, votequorum_expectedvotes_notify_fn, 8);
AT(votequorum_callbacks_t, votequorum_nodelist_notify_fn, 16);

SAME(votequorum_quorum_notification_fn_t,
     void (*)(votequorum_handle_t, uint64_t, uint32_t, uint32_t, votequorum_node_t *));
SAME(votequorum_nodelist_notification_fn_t,
     void (*)(votequorum_handle_t, uint64_t, votequorum_ring_id_t, uint32_t, uint32_t *));
SAME(votequorum_expectedvotes_notification_fn_t, void (*)(votequorum_handle_t, uint64_t, uint32_t));

SAME(__typeof__(votequorum_initialize), cs_error_t(votequorum_handle_t *, votequorum_callbacks_t *));
SAME(__typeof__(votequorum_finalize), cs_error_t(votequorum_handle_t));
SAME(__typeof__(votequorum_dispatch), cs_error_t(votequorum_handle_t, cs_dispatch_flags_t));
SAME(__typeof__(votequorum_fd_get), cs_error_t(votequorum_handle_t, int *));
SAME(__typeof__(votequorum_getinfo),
     cs_error_t(votequorum_handle_t, unsigned int, struct votequorum_info *));
SAME(__typeof__(votequorum_setexpected), cs_error_t(votequorum_handle_t, unsigned int));
SAME(__typeof__(votequorum_setvotes), cs_error_t(votequorum_handle_t, unsigned int, unsigned int));
SAME(__typeof__(votequorum_trackstart), cs_error_t(votequorum_handle_t, uint64_t, unsigned int));
SAME(__typeof__(votequorum_trackstop), cs_error_t(votequorum_handle_t));
SAME(__typeof__(votequorum_context_get), cs_error_t(votequorum_handle_t, void **));
SAME(__typeof__(votequorum_context_set), cs_error_t(votequorum_handle_t, void *));
SAME(__typeof__(votequorum_qdevice_register), cs_error_t(votequorum_handle_t, const char *));
SAME(__typeof__(votequorum_qdevice_unregister), cs_error_t(votequorum_handle_t, const char *));
SAME(__typeof__(votequorum_qdevice_update),
     cs_error_t(votequorum_handle_t, const char *, const char *));
SAME(__typeof__(votequorum_qdevice_poll),
     cs_error_t(votequorum_handle_t, const char *, unsigned int, votequorum_ring_id_t));
SAME(__typeof__(votequorum_qdevice_master_wins),
     cs_error_t(votequorum_handle_t, const char *, unsigned int));

/* What came with 8.1.0. */
#ifdef VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO
SIZE(votequorum_model_t, 4);
SIZE(votequorum_model_v1_data_t, 40);
AT(votequorum_model_v1_data_t, model, 0);
AT(votequorum_model_v1_data_t, votequorum_quorum_notify_fn, 8);
AT(votequorum_model_v1_data_t, votequorum_expectedvotes_notify_fn, 16);
AT(votequorum_model_v1_data_t, votequorum_nodelist_notify_fn, 24);
AT(votequorum_model_v1_data_t, votequorum_qdevice_extra_info_fn, 32);
SAME(votequorum_qdevice_extra_info_fn_t,
     void (*)(votequorum_handle_t, uint64_t, uint32_t, uint32_t, void *));
SAME(__typeof__(votequorum_model_initialize),
     cs_error_t(votequorum_handle_t *, const votequorum_model_v1_data_t *));
SAME(__typeof__(votequorum_get_qdevice_extra_info),
     cs_error_t(votequorum_handle_t, unsigned int, uint32_t *, void *));
SAME(__typeof__(votequorum_set_qdevice_extra_info),
     cs_error_t(votequorum_handle_t, uint32_t, const void *));
VALUE(VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO, 1024);
VALUE(VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE, 4096);
VALUE(VOTEQUORUM_MODEL_V1, 1);
#endif

SAME(quorum_handle_t, uint64_t);
SIZE(quorum_model_t, 4);
SIZE(struct quorum_ring_id, 16);
AT(struct quorum_ring_id, nodeid, 0);
AT(struct quorum_ring_id, seq, 8);
SIZE(quorum_callbacks_t, 8);
SIZE(quorum_model_data_t, 4);
SIZE(quorum_model_v0_data_t, 16);
AT(quorum_model_v0_data_t, quorum_notify_fn, 8);
SIZE(quorum_model_v1_data_t, 24);
AT(quorum_model_v1_data_t, quorum_notify_fn, 8);
AT(quorum_model_v1_data_t, nodelist_notify_fn, 16);
SAME(quorum_notification_fn_t, void (*)(quorum_handle_t, uint32_t, uint64_t, uint32_t, uint32_t *));
SAME(quorum_v1_quorum_notification_fn_t,
     void (*)(quorum_handle_t, uint32_t, struct quorum_ring_id, uint32_t, const uint32_t *));
SAME(quorum_v1_nodelist_notification_fn_t,
     void (*)(quorum_handle_t, struct quorum_ring_id, uint32_t, const uint32_t *, uint32_t,
	      const uint32_t *, uint32_t, const uint32_t *));
SAME(__typeof__(quorum_initialize), cs_error_t(quorum_handle_t *, quorum_callbacks_t *, uint32_t *));
SAME(__typeof__(quorum_model_initialize),
     cs_error_t(quorum_handle_t *, quorum_model_t, quorum_model_data_t *, uint32_t *, void *));
SAME(__typeof__(quorum_finalize), cs_error_t(quorum_handle_t));
SAME(__typeof__(quorum_fd_get), cs_error_t(quorum_handle_t, int *));
SAME(__typeof__(quorum_dispatch), cs_error_t(quorum_handle_t, cs_dispatch_flags_t));
SAME(__typeof__(quorum_getquorate), cs_error_t(quorum_handle_t, int *));
SAME(__typeof__(quorum_trackstart), cs_error_t(quorum_handle_t, unsigned int));
SAME(__typeof__(quorum_trackstop), cs_error_t(quorum_handle_t));
SAME(__typeof__(quorum_context_set), cs_error_t(quorum_handle_t, const void *));
SAME(__typeof__(quorum_context_get), cs_error_t(quorum_handle_t, const void **));
VALUE(QUORUM_MODEL_V0, 0);
VALUE(QUORUM_MODEL_V1, 1);
VALUE(QUORUM_FREE, 0);
VALUE(QUORUM_SET, 1);

SAME(cmap_handle_t, uint64_t);
SAME(cmap_iter_handle_t, uint64_t);
SAME(cmap_track_handle_t, uint64_t);
SIZE(cmap_value_types_t, 4);
SIZE(cmap_map_t, 4);
SIZE(struct cmap_notify_value, 24);
AT(struct cmap_notify_value, type, 0);
AT(struct cmap_notify_value, len, 8);
AT(struct cmap_notify_value, data, 16);
SAME(cmap_notify_fn_t,
     void (*)(cmap_handle_t, cmap_track_handle_t, int32_t, const char *, struct cmap_notify_value,
	      struct cmap_notify_value, void *));
SAME(__typeof__(cmap_initialize), cs_error_t(cmap_handle_t *));
SAME(__typeof__(cmap_initialize_map), cs_error_t(cmap_handle_t *, cmap_map_t));
SAME(__typeof__(cmap_finalize), cs_error_t(cmap_handle_t));
SAME(__typeof__(cmap_fd_get), cs_error_t(cmap_handle_t, int *));
SAME(__typeof__(cmap_dispatch), cs_error_t(cmap_handle_t, cs_dispatch_flags_t));
SAME(__typeof__(cmap_context_get), cs_error_t(cmap_handle_t, const void **));
SAME(__typeof__(cmap_context_set), cs_error_t(cmap_handle_t, const void *));
SAME(__typeof__(cmap_set), cs_error_t(cmap_handle_t, const char *, const void *, size_t,
	cmap_value_types_t));
SAME(__typeof__(cmap_get), cs_error_t(cmap_handle_t, const char *, void *, size_t *,
	cmap_value_types_t *));
SAME(__typeof__(cmap_set_int8), cs_error_t(cmap_handle_t, const char *, int8_t));
SAME(__typeof__(cmap_set_uint8), cs_error_t(cmap_handle_t, const char *, uint8_t));
SAME(__typeof__(cmap_set_int16), cs_error_t(cmap_handle_t, const char *, int16_t));
SAME(__typeof__(cmap_set_uint16), cs_error_t(cmap_handle_t, const char *, uint16_t));
SAME(__typeof__(cmap_set_int32), cs_error_t(cmap_handle_t, const char *, int32_t));
SAME(__typeof__(cmap_set_uint32), cs_error_t(cmap_handle_t, const char *, uint32_t));
SAME(__typeof__(cmap_set_int64), cs_error_t(cmap_handle_t, const char *, int64_t));
SAME(__typeof__(cmap_set_uint64), cs_error_t(cmap_handle_t, const char *, uint64_t));
SAME(__typeof__(cmap_set_float), cs_error_t(cmap_handle_t, const char *, float));
SAME(__typeof__(cmap_set_double), cs_error_t(cmap_handle_t, const char *, double));
SAME(__typeof__(cmap_set_string), cs_error_t(cmap_handle_t, const char *, const char *));
SAME(__typeof__(cmap_get_int8), cs_error_t(cmap_handle_t, const char *, int8_t *));
SAME(__typeof__(cmap_get_uint8), cs_error_t(cmap_handle_t, const char *, uint8_t *));
SAME(__typeof__(cmap_get_int16), cs_error_t(cmap_handle_t, const char *, int16_t *));
SAME(__typeof__(cmap_get_uint16), cs_error_t(cmap_handle_t, const char *, uint16_t *));
SAME(__typeof__(cmap_get_int32), cs_error_t(cmap_handle_t, const char *, int32_t *));
SAME(__typeof__(cmap_get_uint32), cs_error_t(cmap_handle_t, const char *, uint32_t *));
SAME(__typeof__(cmap_get_int64), cs_error_t(cmap_handle_t, const char *, int64_t *));
SAME(__typeof__(cmap_get_uint64), cs_error_t(cmap_handle_t, const char *, uint64_t *));
SAME(__typeof__(cmap_get_float), cs_error_t(cmap_handle_t, const char *, float *));
SAME(__typeof__(cmap_get_double), cs_error_t(cmap_handle_t, const char *, double *));
SAME(__typeof__(cmap_get_string), cs_error_t(cmap_handle_t, const char *, char **));
SAME(__typeof__(cmap_delete), cs_error_t(cmap_handle_t, const char *));
SAME(__typeof__(cmap_inc), cs_error_t(cmap_handle_t, const char *));
SAME(__typeof__(cmap_dec), cs_error_t(cmap_handle_t, const char *));
SAME(__typeof__(cmap_iter_init), cs_error_t(cmap_handle_t, const char *, cmap_iter_handle_t *));
SAME(__typeof__(cmap_iter_next), cs_error_t(cmap_handle_t, cmap_iter_handle_t, char *, size_t *,
	cmap_value_types_t *));
SAME(__typeof__(cmap_iter_finalize), cs_error_t(cmap_handle_t, cmap_iter_handle_t));
SAME(__typeof__(cmap_track_add), cs_error_t(cmap_handle_t, const char *, int32_t, cmap_notify_fn_t,
	void *, cmap_track_handle_t *));
SAME(__typeof__(cmap_track_delete), cs_error_t(cmap_handle_t, cmap_track_handle_t));
VALUE(CMAP_VALUETYPE_INT8, 1);
VALUE(CMAP_VALUETYPE_UINT8, 2);
VALUE(CMAP_VALUETYPE_INT16, 3);
VALUE(CMAP_VALUETYPE_UINT16, 4);
VALUE(CMAP_VALUETYPE_INT32, 5);
VALUE(CMAP_VALUETYPE_UINT32, 6);
VALUE(CMAP_VALUETYPE_INT64, 7);
VALUE(CMAP_VALUETYPE_UINT64, 8);
VALUE(CMAP_VALUETYPE_FLOAT, 9);
VALUE(CMAP_VALUETYPE_DOUBLE, 10);
VALUE(CMAP_VALUETYPE_STRING, 11);
VALUE(CMAP_VALUETYPE_BINARY, 12);
VALUE(CMAP_MAP_DEFAULT, 0);
VALUE(CMAP_MAP_ICMAP, 0);
VALUE(CMAP_MAP_STATS, 1);
VALUE(CMAP_KEYNAME_MAXLEN, 255);
VALUE(CMAP_KEYNAME_MINLEN, 3);
VALUE(CMAP_TRACK_DELETE, 1);
VALUE(CMAP_TRACK_MODIFY, 2);
VALUE(CMAP_TRACK_ADD, 4);
VALUE(CMAP_TRACK_PREFIX, 8);

SAME(corosync_cfg_handle_t, uint64_t);
SIZE(corosync_cfg_shutdown_flags_t, 4);
SIZE(corosync_cfg_shutdown_reply_flags_t, 4);
SIZE(corosync_cfg_node_status_version_t, 4);
SIZE(corosync_cfg_callbacks_t, 8);
SIZE(corosync_cfg_node_address_t, 32);
AT(corosync_cfg_node_address_t, address_length, 0);
AT(corosync_cfg_node_address_t, address, 4);
SIZE(struct corosync_knet_link_status_v1, 520);
AT(struct corosync_knet_link_status_v1, enabled, 0);
AT(struct corosync_knet_link_status_v1, connected, 1);
AT(struct corosync_knet_link_status_v1, dynconnected, 2);
AT(struct corosync_knet_link_status_v1, mtu, 4);
AT(struct corosync_knet_link_status_v1, src_ipaddr, 8);
AT(struct corosync_knet_link_status_v1, dst_ipaddr, 264);
SIZE(struct corosync_cfg_node_status_v1, 4176);
AT(struct corosync_cfg_node_status_v1, version, 0);
AT(struct corosync_cfg_node_status_v1, nodeid, 4);
AT(struct corosync_cfg_node_status_v1, reachable, 8);
AT(struct corosync_cfg_node_status_v1, remote, 9);
AT(struct corosync_cfg_node_status_v1, external, 10);
AT(struct corosync_cfg_node_status_v1, onwire_min, 11);
AT(struct corosync_cfg_node_status_v1, onwire_max, 12);
AT(struct corosync_cfg_node_status_v1, onwire_ver, 13);
AT(struct corosync_cfg_node_status_v1, link_status, 16);
SAME(corosync_cfg_shutdown_callback_t, void (*)(corosync_cfg_handle_t, corosync_cfg_shutdown_flags_t));
SAME(__typeof__(corosync_cfg_initialize), cs_error_t(corosync_cfg_handle_t *,
     const corosync_cfg_callbacks_t *));
SAME(__typeof__(corosync_cfg_finalize), cs_error_t(corosync_cfg_handle_t));
SAME(__typeof__(corosync_cfg_fd_get), cs_error_t(corosync_cfg_handle_t, int32_t *));
SAME(__typeof__(corosync_cfg_dispatch), cs_error_t(corosync_cfg_handle_t, cs_dispatch_flags_t));
SAME(__typeof__(corosync_cfg_local_get), cs_error_t(corosync_cfg_handle_t, unsigned int *));
SAME(__typeof__(corosync_cfg_ring_status_get), cs_error_t(corosync_cfg_handle_t, char ***,
     char ***, unsigned int *));
SAME(__typeof__(corosync_cfg_node_status_get), cs_error_t(corosync_cfg_handle_t, unsigned int,
     corosync_cfg_node_status_version_t, void *));
SAME(__typeof__(corosync_cfg_get_node_addrs), cs_error_t(corosync_cfg_handle_t, unsigned int,
     size_t, int *, corosync_cfg_node_address_t *));
SAME(__typeof__(corosync_cfg_kill_node), cs_error_t(corosync_cfg_handle_t, unsigned int,
     const char *));
SAME(__typeof__(corosync_cfg_trackstart), cs_error_t(corosync_cfg_handle_t, uint8_t));
SAME(__typeof__(corosync_cfg_trackstop), cs_error_t(corosync_cfg_handle_t));
SAME(__typeof__(corosync_cfg_try_shutdown), cs_error_t(corosync_cfg_handle_t,
     corosync_cfg_shutdown_flags_t));
SAME(__typeof__(corosync_cfg_replyto_shutdown), cs_error_t(corosync_cfg_handle_t,
     corosync_cfg_shutdown_reply_flags_t));
SAME(__typeof__(corosync_cfg_reload_config), cs_error_t(corosync_cfg_handle_t));
SAME(__typeof__(corosync_cfg_reopen_log_files), cs_error_t(corosync_cfg_handle_t));
VALUE(COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST, 0);
VALUE(COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS, 1);
VALUE(COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE, 2);
VALUE(COROSYNC_CFG_SHUTDOWN_FLAG_NO, 0);
VALUE(COROSYNC_CFG_SHUTDOWN_FLAG_YES, 1);
VALUE(CFG_NODE_STATUS_V1, 1);
VALUE(CFG_MAX_HOST_LEN, 256);
VALUE(CFG_MAX_LINKS, 8);

SAME(cpg_handle_t, uint64_t);
SAME(cpg_iteration_handle_t, uint64_t);
SIZE(cpg_guarantee_t, 4);
SIZE(cpg_flow_control_state_t, 4);
SIZE(cpg_reason_t, 4);
SIZE(cpg_iteration_type_t, 4);
SIZE(cpg_model_t, 4);
SIZE(struct cpg_address, 12);
AT(struct cpg_address, nodeid, 0);
AT(struct cpg_address, pid, 4);
AT(struct cpg_address, reason, 8);
SIZE(struct cpg_name, 132);
AT(struct cpg_name, length, 0);
AT(struct cpg_name, value, 4);
SIZE(struct cpg_iteration_description_t, 140);
AT(struct cpg_iteration_description_t, group, 0);
AT(struct cpg_iteration_description_t, nodeid, 132);
AT(struct cpg_iteration_description_t, pid, 136);
SIZE(struct cpg_ring_id, 16);
AT(struct cpg_ring_id, nodeid, 0);
AT(struct cpg_ring_id, seq, 8);
SIZE(cpg_callbacks_t, 16);
AT(cpg_callbacks_t, cpg_deliver_fn, 0);
AT(cpg_callbacks_t, cpg_confchg_fn, 8);
SIZE(cpg_model_data_t, 4);
SIZE(cpg_model_v1_data_t, 40);
AT(cpg_model_v1_data_t, model, 0);
AT(cpg_model_v1_data_t, cpg_deliver_fn, 8);
AT(cpg_model_v1_data_t, cpg_confchg_fn, 16);
AT(cpg_model_v1_data_t, cpg_totem_confchg_fn, 24);
AT(cpg_model_v1_data_t, flags, 32);
SAME(cpg_deliver_fn_t, void (*)(cpg_handle_t, const struct cpg_name *, uint32_t, uint32_t, void *,
     size_t));
SAME(cpg_confchg_fn_t, void (*)(cpg_handle_t, const struct cpg_name *, const struct cpg_address *,
     size_t, const struct cpg_address *, size_t, const struct cpg_address *, size_t));
SAME(cpg_totem_confchg_fn_t, void (*)(cpg_handle_t, struct cpg_ring_id, uint32_t, const uint32_t *));
SAME(__typeof__(cpg_initialize), cs_error_t(cpg_handle_t *, cpg_callbacks_t *));
SAME(__typeof__(cpg_model_initialize), cs_error_t(cpg_handle_t *, cpg_model_t,
     cpg_model_data_t *, void *));
SAME(__typeof__(cpg_finalize), cs_error_t(cpg_handle_t));
SAME(__typeof__(cpg_fd_get), cs_error_t(cpg_handle_t, int *));
SAME(__typeof__(cpg_dispatch), cs_error_t(cpg_handle_t, cs_dispatch_flags_t));
SAME(__typeof__(cpg_join), cs_error_t(cpg_handle_t, const struct cpg_name *));
SAME(__typeof__(cpg_leave), cs_error_t(cpg_handle_t, const struct cpg_name *));
SAME(__typeof__(cpg_mcast_joined), cs_error_t(cpg_handle_t, cpg_guarantee_t,
     const struct iovec *, unsigned int));
SAME(__typeof__(cpg_membership_get), cs_error_t(cpg_handle_t, struct cpg_name *,
     struct cpg_address *, int *));
SAME(__typeof__(cpg_local_get), cs_error_t(cpg_handle_t, unsigned int *));
SAME(__typeof__(cpg_max_atomic_msgsize_get), cs_error_t(cpg_handle_t, uint32_t *));
SAME(__typeof__(cpg_flow_control_state_get), cs_error_t(cpg_handle_t, cpg_flow_control_state_t *));
SAME(__typeof__(cpg_context_get), cs_error_t(cpg_handle_t, void **));
SAME(__typeof__(cpg_context_set), cs_error_t(cpg_handle_t, void *));
SAME(__typeof__(cpg_zcb_alloc), cs_error_t(cpg_handle_t, size_t, void **));
SAME(__typeof__(cpg_zcb_free), cs_error_t(cpg_handle_t, void *));
SAME(__typeof__(cpg_zcb_mcast_joined), cs_error_t(cpg_handle_t, cpg_guarantee_t, void *, size_t));
SAME(__typeof__(cpg_iteration_initialize), cs_error_t(cpg_handle_t, cpg_iteration_type_t,
     const struct cpg_name *, cpg_iteration_handle_t *));
SAME(__typeof__(cpg_iteration_next), cs_error_t(cpg_iteration_handle_t,
     struct cpg_iteration_description_t *));
SAME(__typeof__(cpg_iteration_finalize), cs_error_t(cpg_iteration_handle_t));
VALUE(CPG_TYPE_UNORDERED, 0);
VALUE(CPG_TYPE_FIFO, 1);
VALUE(CPG_TYPE_AGREED, 2);
VALUE(CPG_TYPE_SAFE, 3);
VALUE(CPG_FLOW_CONTROL_DISABLED, 0);
VALUE(CPG_FLOW_CONTROL_ENABLED, 1);
VALUE(CPG_REASON_UNDEFINED, 0);
VALUE(CPG_REASON_JOIN, 1);
VALUE(CPG_REASON_LEAVE, 2);
VALUE(CPG_REASON_NODEDOWN, 3);
VALUE(CPG_REASON_NODEUP, 4);
VALUE(CPG_REASON_PROCDOWN, 5);
VALUE(CPG_ITERATION_NAME_ONLY, 1);
VALUE(CPG_ITERATION_ONE_GROUP, 2);
VALUE(CPG_ITERATION_ALL, 3);
VALUE(CPG_MODEL_V1, 1);
VALUE(CPG_MAX_NAME_LENGTH, 128);
VALUE(CPG_MEMBERS_MAX, 128);
VALUE(CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF, 1);

VALUE(VOTEQUORUM_INFO_TWONODE, 1);
VALUE(VOTEQUORUM_INFO_QUORATE, 2);
VALUE(VOTEQUORUM_INFO_WAIT_FOR_ALL, 4);
VALUE(VOTEQUORUM_INFO_LAST_MAN_STANDING, 8);
VALUE(VOTEQUORUM_INFO_AUTO_TIE_BREAKER, 16);
VALUE(VOTEQUORUM_INFO_ALLOW_DOWNSCALE, 32);
VALUE(VOTEQUORUM_INFO_QDEVICE_REGISTERED, 64);
VALUE(VOTEQUORUM_INFO_QDEVICE_ALIVE, 128);
VALUE(VOTEQUORUM_INFO_QDEVICE_CAST_VOTE, 256);
VALUE(VOTEQUORUM_INFO_QDEVICE_MASTER_WINS, 512);
VALUE(VOTEQUORUM_QDEVICE_NODEID, 0);
VALUE(VOTEQUORUM_QDEVICE_MAX_NAME_LEN, 255);
VALUE(VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT, 10000);
VALUE(VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT, 30000);
VALUE(VOTEQUORUM_NODESTATE_MEMBER, 1);
VALUE(VOTEQUORUM_NODESTATE_DEAD, 2);
VALUE(VOTEQUORUM_NODESTATE_LEAVING, 3);

VALUE(CS_FALSE, 0);
VALUE(CS_TRUE, 1);
VALUE(CS_MAX_NAME_LENGTH, 256);
VALUE(CS_TIME_END, INT64_MAX);
VALUE(CS_MAX(2, 3), 3);
VALUE(CS_IPC_TIMEOUT_MS, -1);
VALUE(CS_TIME_MS_IN_SEC, 1000ULL);
VALUE(CS_TIME_US_IN_SEC, 1000000ULL);
VALUE(CS_TIME_NS_IN_SEC, 1000000000ULL);
VALUE(CS_TIME_US_IN_MSEC, 1000ULL);
VALUE(CS_TIME_NS_IN_MSEC, 1000000ULL);
VALUE(CS_TIME_NS_IN_USEC, 1000ULL);
VALUE(CS_TRACK_CURRENT, 1);
VALUE(CS_TRACK_CHANGES, 2);
VALUE(CS_TRACK_CHANGES_ONLY, 4);
VALUE(CS_DISPATCH_ONE, 1);
VALUE(CS_DISPATCH_ALL, 2);
VALUE(CS_DISPATCH_BLOCKING, 3);
VALUE(CS_DISPATCH_ONE_NONBLOCKING, 4);
VALUE(CS_OK, 1);
VALUE(CS_ERR_LIBRARY, 2);
VALUE(CS_ERR_VERSION, 3);
VALUE(CS_ERR_INIT, 4);
VALUE(CS_ERR_TIMEOUT, 5);
VALUE(CS_ERR_TRY_AGAIN, 6);
VALUE(CS_ERR_INVALID_PARAM, 7);
VALUE(CS_ERR_NO_MEMORY, 8);
VALUE(CS_ERR_BAD_HANDLE, 9);
VALUE(CS_ERR_BUSY, 10);
VALUE(CS_ERR_ACCESS, 11);
VALUE(CS_ERR_NOT_EXIST, 12);
VALUE(CS_ERR_NAME_TOO_LONG, 13);
VALUE(CS_ERR_EXIST, 14);
VALUE(CS_ERR_NO_SPACE, 15);
VALUE(CS_ERR_INTERRUPT, 16);
VALUE(CS_ERR_NAME_NOT_FOUND, 17);
VALUE(CS_ERR_NO_RESOURCES, 18);
VALUE(CS_ERR_NOT_SUPPORTED, 19);
VALUE(CS_ERR_BAD_OPERATION, 20);
VALUE(CS_ERR_FAILED_OPERATION, 21);
VALUE(CS_ERR_MESSAGE_ERROR, 22);
VALUE(CS_ERR_QUEUE_FULL, 23);
VALUE(CS_ERR_QUEUE_NOT_AVAILABLE, 24);
VALUE(CS_ERR_BAD_FLAGS, 25);
VALUE(CS_ERR_TOO_BIG, 26);
VALUE(CS_ERR_NO_SECTIONS, 27);
VALUE(CS_ERR_CONTEXT_NOT_FOUND, 28);
VALUE(CS_ERR_TOO_MANY_GROUPS, 30);
VALUE(CS_ERR_SECURITY, 100);
