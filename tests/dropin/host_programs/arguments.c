/* Invalid arguments, and output parameters of calls that fail. */
#include "one_service.h"

TEST(initialize_null_handle_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_initialize(NULL, &all_callbacks)));
}

TEST(initialize_null_callbacks_is_accepted, .both = "CS_OK CS_OK CS_OK\n")
{
	votequorum_handle_t handle;

	printf("%s", cs_error_name(votequorum_initialize(&handle, NULL)));
	printf(" %s", cs_error_name(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT)));
	printf(" %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
}

TEST(initialize_null_callback_members_are_skipped,
     .both = "CS_OK CS_OK CS_OK CS_OK CS_ERR_TRY_AGAIN\n")
{
	votequorum_callbacks_t none = {NULL, NULL, NULL};
	votequorum_handle_t handle;

	printf("%s", cs_error_name(votequorum_initialize(&handle, &none)));
	printf(" %s", cs_error_name(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT)));
	printf(" %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE)));
	printf(" %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE)));
	printf(" %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING)));
}

TEST(getinfo_null_info_returns_invalid_param, .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_getinfo(opened(), 0, NULL)));
}

TEST(fd_get_null_fd_returns_invalid_param, .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_fd_get(opened(), NULL)));
}

TEST(context_get_null_context_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_context_get(opened(), NULL)));
}

TEST(qdevice_register_null_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_qdevice_register(opened(), NULL)));
}

TEST(qdevice_unregister_null_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_qdevice_unregister(opened(), NULL)));
}

TEST(qdevice_update_null_old_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_qdevice_update(opened(), NULL, "x")));
}

TEST(qdevice_update_null_new_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_qdevice_update(opened(), "x", NULL)));
}

TEST(qdevice_poll_null_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	votequorum_ring_id_t ring = {1, 1};

	printf("%s\n", cs_error_name(votequorum_qdevice_poll(opened(), NULL, 1, ring)));
}

TEST(qdevice_master_wins_null_name_returns_invalid_param,
     .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
{
	printf("%s\n", cs_error_name(votequorum_qdevice_master_wins(opened(), NULL, 1)));
}

TEST(invalid_argument_is_reported_before_bad_handle,
     .original = "CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE CS_ERR_INVALID_PARAM "
	         "CS_ERR_INVALID_PARAM\n",
     .ours = "CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM "
	     "CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM\n")
{
	votequorum_ring_id_t ring = {1, 1};

	printf("%s", cs_error_name(votequorum_getinfo(7, 0, NULL)));
	printf(" %s", cs_error_name(votequorum_fd_get(7, NULL)));
	printf(" %s", cs_error_name(votequorum_context_get(7, NULL)));
	printf(" %s", cs_error_name(votequorum_qdevice_poll(7, "", 1, ring)));
	printf(" %s\n", cs_error_name(votequorum_dispatch(7, (cs_dispatch_flags_t)5)));
}

TEST(failed_call_writes_no_output,
     .original = "CS_ERR_NOT_EXIST written CS_ERR_BAD_HANDLE untouched CS_ERR_BAD_HANDLE "
	         "untouched\n",
     .ours = "CS_ERR_NOT_EXIST untouched CS_ERR_BAD_HANDLE untouched CS_ERR_BAD_HANDLE "
	     "untouched\n")
{
	struct votequorum_info info, before;
	votequorum_handle_t handle = opened();
	votequorum_handle_t bad = handle ^ 1;
	int fd = -7;
	void *context = &fd;

	memset(&info, 0xa5, sizeof(info));
	before = info;
	printf("%s", cs_error_name(votequorum_getinfo(handle, 99, &info)));
	printf(" %s", memcmp(&info, &before, sizeof(info)) ? "written" : "untouched");
	printf(" %s", cs_error_name(votequorum_fd_get(bad, &fd)));
	printf(" %s", fd == -7 ? "untouched" : "written");
	printf(" %s", cs_error_name(votequorum_context_get(bad, &context)));
	printf(" %s\n", context == &fd ? "untouched" : "written");
}

/* What the caller had in the field before, behind the end of the name. */
TEST(getinfo_device_name_is_padded_with_zeros, .both = "CS_OK 0 zeros\n")
{
	struct votequorum_info info;
	size_t size = sizeof(info.qdevice_name), at;

	memset(&info, 0xa5, sizeof(info));
	printf("%s", cs_error_name(votequorum_getinfo(opened(), 0, &info)));
	at = strnlen(info.qdevice_name, size);
	printf(" %zu", at);
	while (at < size && info.qdevice_name[at] == 0) {
		at++;
	}
	printf(" %s\n", at == size ? "zeros" : "others");
}

TEST(initialize_without_daemon_writes_no_handle,
     .original = "CS_ERR_LIBRARY written\n", .ours = "CS_ERR_LIBRARY untouched\n")
{
	votequorum_handle_t handle = 0x1234;

	/* environment.rs names a directory without a daemon instead. */
	if (getenv("QUORATE_RUN_DIR") == NULL) {
		daemon_order("kill");
	}
	printf("%s", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
	printf(" %s\n", handle == 0x1234 ? "untouched" : "written");
}

TEST(handle_with_wildcard_check_is_refused,
     .original = "shape CS_OK\n", .ours = "shape CS_ERR_BAD_HANDLE\n")
{
	votequorum_handle_t handle = opened();
	unsigned node;

	printf("%s", handle >> 63 == 0 && handle >> 32 != 0 && (uint32_t)handle == 0 ? "shape" : "no");
	printf(" %s\n", cs_error_name(info_of(handle | 0xffffffff00000000ULL, 0, &node)));
}

TEST(initialize_leaves_random_sequence_alone, .original = "shifted\n", .ours = "same\n")
{
	long expected, got;

	srandom(4711);
	expected = random();
	srandom(4711);
	votequorum_finalize(opened());
	got = random();
	printf("%s\n", got == expected ? "same" : "shifted");
}
