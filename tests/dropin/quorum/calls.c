/* Calls every function of libquorum, successfully and with errors, on a running cluster. */
#include <stdlib.h>
#include "quorum_common.h"

static quorum_handle_t open_handle(quorum_callbacks_t *with)
{
	quorum_handle_t handle = 0;
	cs_error_t result = quorum_initialize(&handle, with, NULL);

	if (result != CS_OK) {
		printf("initialize = %s\n", cs_error_name(result));
		exit(1);
	}
	return handle;
}

static void print_result(const char *call, cs_error_t result)
{
	printf("%s = %s\n", call, cs_error_name(result));
}

static void print_quorate(quorum_handle_t handle)
{
	int quorate = -1;

	print_result("getquorate", quorum_getquorate(handle, &quorate));
	printf("quorate %d\n", quorate);
}

static void print_context(quorum_handle_t handle, const void *expected)
{
	const void *context = &handle;

	print_result("context_get", quorum_context_get(handle, &context));
	printf("as expected %d\n", context == expected);
}

static void dispatch(quorum_handle_t handle, int flags)
{
	printf("dispatch(%d) = %s\n", flags, cs_error_name(quorum_dispatch(handle, (cs_dispatch_flags_t)flags)));
}

static short readable(quorum_handle_t handle)
{
	struct pollfd entry = {.events = POLLIN};

	if (quorum_fd_get(handle, &entry.fd) != CS_OK || poll(&entry, 1, 0) < 0) {
		return -1;
	}
	return entry.revents;
}

static void bad_handle(const char *which, quorum_handle_t bad)
{
	const void *context;
	int number;

	printf("%s handle:\n", which);
	dispatch(bad, CS_DISPATCH_ALL);
	dispatch(bad, 77);
	print_result("fd_get", quorum_fd_get(bad, &number));
	print_result("getquorate", quorum_getquorate(bad, &number));
	print_result("trackstart", quorum_trackstart(bad, CS_TRACK_CHANGES));
	print_result("trackstop", quorum_trackstop(bad));
	print_result("context_get", quorum_context_get(bad, &context));
	print_result("context_set", quorum_context_set(bad, &number));
	print_result("finalize", quorum_finalize(bad));
}

static void handles(void)
{
	quorum_handle_t first = open_handle(&callbacks);
	quorum_handle_t second = open_handle(NULL);
	quorum_handle_t again;

	printf("slots %u %u, check set %d %d\n", (unsigned)first, (unsigned)second, first >> 32 != 0,
	       second >> 32 != 0);
	print_result("finalize", quorum_finalize(first));
	again = open_handle(NULL);
	printf("slot used again %d, same handle %d\n", (unsigned)again == (unsigned)first, again == first);
	bad_handle("zero", 0);
	bad_handle("finalized", first);
	bad_handle("other check", second ^ (UINT64_C(1) << 32));
	bad_handle("far slot", second + 1000);
	print_quorate(second);
	print_result("finalize", quorum_finalize(second));
	print_result("finalize", quorum_finalize(second));
	print_result("finalize", quorum_finalize(again));
}

static void contexts(void)
{
	static int first, second;
	quorum_handle_t handle = open_handle(NULL);

	print_context(handle, NULL);
	print_result("context_set", quorum_context_set(handle, &first));
	print_context(handle, &first);
	print_result("context_set(NULL)", quorum_context_set(handle, NULL));
	print_context(handle, NULL);
	quorum_finalize(handle);
	print_result("model_initialize",
		     quorum_model_initialize(&handle, QUORUM_MODEL_V1, NULL, NULL, &second));
	print_context(handle, &second);
	quorum_finalize(handle);
}

static void models(void)
{
	static const int unknown[] = {2, 3, -1};
	quorum_model_v1_data_t only_quorum = {.quorum_notify_fn = on_quorum};
	quorum_model_v1_data_t only_nodelist = {.nodelist_notify_fn = on_nodelist};
	void *data[][2] = {
		{&model_v0, NULL},
		{&model_v1, NULL},
		{&only_quorum, &only_nodelist},
	};
	quorum_handle_t handle;
	uint32_t type = 9;

	print_result("initialize", quorum_initialize(&handle, &callbacks, &type));
	printf("type %u\n", type);
	quorum_finalize(handle);
	for (unsigned i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++) {
		printf("model_initialize(%d) = %s\n", unknown[i],
		       cs_error_name(quorum_model_initialize(&handle, (quorum_model_t)unknown[i],
							     (quorum_model_data_t *)&model_v1, &type, NULL)));
	}
	for (unsigned i = 0; i < 6; i++) {
		quorum_model_t model = i < 2 ? QUORUM_MODEL_V0 : QUORUM_MODEL_V1;

		type = 9;
		printf("model %d, callbacks %u: %s", (int)model, i,
		       cs_error_name(quorum_model_initialize(&handle, model, data[i / 2][i % 2], &type, NULL)));
		printf(", type %u\n", type);
		print_result("trackstart", quorum_trackstart(handle, CS_TRACK_CURRENT));
		dispatch(handle, CS_DISPATCH_ALL);
		print_quorate(handle);
		printf("readable %d\n", readable(handle));
		quorum_finalize(handle);
	}
}

static void track_with(quorum_model_t model, unsigned flags)
{
	quorum_handle_t handle;

	open_model(&handle, model);
	print_result("trackstop before", quorum_trackstop(handle));
	for (int i = 0; i < 2; i++) {
		printf("trackstart(%u) = %s\n", flags, cs_error_name(quorum_trackstart(handle, flags)));
		printf("readable %d\n", readable(handle));
		dispatch(handle, CS_DISPATCH_ALL);
		printf("readable %d\n", readable(handle));
	}
	print_result("trackstop", quorum_trackstop(handle));
	print_result("trackstop", quorum_trackstop(handle));
	printf("trackstart(%u) = %s\n", flags, cs_error_name(quorum_trackstart(handle, flags)));
	print_result("finalize with events waiting", quorum_finalize(handle));
}

static void tracking(void)
{
	for (unsigned flags = 0; flags <= 8; flags++) {
		track_with(QUORUM_MODEL_V0, flags);
		track_with(QUORUM_MODEL_V1, flags);
	}
	track_with(QUORUM_MODEL_V1, 0xff);
}

static void finalize_inside(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t entries,
			    uint32_t *nodes)
{
	on_notification(handle, quorate, ring_seq, entries, nodes);
	print_result("  finalize", quorum_finalize(handle));
}

static void call_inside(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t entries,
			uint32_t *nodes)
{
	on_notification(handle, quorate, ring_seq, entries, nodes);
	print_quorate(handle);
	print_result("  trackstop", quorum_trackstop(handle));
}

static void dispatches(void)
{
	static const int unknown[] = {0, 5, 77, -1};
	quorum_callbacks_t ending = {finalize_inside};
	quorum_callbacks_t calling = {call_inside};
	quorum_handle_t handle;

	open_model(&handle, QUORUM_MODEL_V1);
	for (unsigned i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++) {
		dispatch(handle, unknown[i]);
	}
	dispatch(handle, CS_DISPATCH_ALL);
	dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING);
	print_result("trackstart", quorum_trackstart(handle, CS_TRACK_CHANGES));
	dispatch(handle, CS_DISPATCH_ONE);
	dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING);
	dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING);
	quorum_finalize(handle);

	for (int flag = CS_DISPATCH_ONE; flag <= CS_DISPATCH_ONE_NONBLOCKING; flag++) {
		handle = open_handle(&ending);
		quorum_trackstart(handle, CS_TRACK_CURRENT);
		dispatch(handle, flag);
	}
	handle = open_handle(&calling);
	quorum_trackstart(handle, CS_TRACK_CHANGES);
	dispatch(handle, CS_DISPATCH_ONE);
	quorum_finalize(handle);
}

int main(void)
{
	name_library("quorum_initialize");
	handles();
	contexts();
	models();
	tracking();
	dispatches();
	return 0;
}
