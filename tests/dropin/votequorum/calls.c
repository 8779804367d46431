/*
 * Calls every function of the library, successfully and with errors, on a running cluster.
 * Usage: calls SECTION... Restores the cluster's state.
 */
#include "common.h"

#define FAR_NODE 99

static votequorum_handle_t handle;

static votequorum_handle_t open_handle(votequorum_callbacks_t *callbacks)
{
	votequorum_handle_t fresh = 0;
	cs_error_t result = votequorum_initialize(&fresh, callbacks);

	if (result != CS_OK) {
		printf("initialize = %s\n", cs_error_name(result));
		exit(1);
	}
	return fresh;
}

static struct votequorum_info ask(unsigned node)
{
	struct votequorum_info info;
	cs_error_t result;

	memset(&info, 0, sizeof(info));
	result = votequorum_getinfo(handle, node, &info);
	printf("getinfo(%u) = ", node);
	print_info(result, &info);
	return info;
}

/* The daemon replies to update and unregister before it has applied them. */
static cs_error_t wait_name(cs_error_t result, const char *name)
{
	struct votequorum_info info;

	do {
		if (votequorum_getinfo(handle, 0, &info) != CS_OK) {
			break;
		}
	} while (result == CS_OK && strcmp(info.qdevice_name, name) != 0);
	return result;
}

static cs_error_t remove_device(const char *name)
{
	return wait_name(votequorum_qdevice_unregister(handle, name), "");
}

static short readable(votequorum_handle_t which)
{
	struct pollfd entry = { .events = POLLIN };

	if (votequorum_fd_get(which, &entry.fd) != CS_OK || poll(&entry, 1, 0) < 0) {
		return -1;
	}
	return entry.revents;
}

static void bad_handle(const char *which, votequorum_handle_t bad)
{
	votequorum_ring_id_t ring = { .nodeid = 1, .seq = 4 };
	struct votequorum_info info;
	void *context = NULL;
	int fd;

	printf("%s handle:\n", which);
	printf("dispatch = %s\n", cs_error_name(votequorum_dispatch(bad, CS_DISPATCH_ALL)));
	printf("dispatch(77) = %s\n", cs_error_name(votequorum_dispatch(bad, 77)));
	printf("fd_get = %s\n", cs_error_name(votequorum_fd_get(bad, &fd)));
	printf("getinfo = %s\n", cs_error_name(votequorum_getinfo(bad, 0, &info)));
	printf("setexpected = %s\n", cs_error_name(votequorum_setexpected(bad, 1)));
	printf("setvotes = %s\n", cs_error_name(votequorum_setvotes(bad, 1, 1)));
	printf("trackstart = %s\n", cs_error_name(votequorum_trackstart(bad, 1, CS_TRACK_CHANGES)));
	printf("trackstop = %s\n", cs_error_name(votequorum_trackstop(bad)));
	printf("context_get = %s\n", cs_error_name(votequorum_context_get(bad, &context)));
	printf("context_set = %s\n", cs_error_name(votequorum_context_set(bad, &fd)));
	printf("qdevice_register = %s\n", cs_error_name(votequorum_qdevice_register(bad, "a")));
	printf("qdevice_unregister = %s\n", cs_error_name(votequorum_qdevice_unregister(bad, "a")));
	printf("qdevice_update = %s\n", cs_error_name(votequorum_qdevice_update(bad, "a", "b")));
	printf("qdevice_poll = %s\n", cs_error_name(votequorum_qdevice_poll(bad, "a", 1, ring)));
	printf("qdevice_master_wins = %s\n", cs_error_name(votequorum_qdevice_master_wins(bad, "a", 1)));
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(bad)));
}

static void handles(void)
{
	votequorum_handle_t second = open_handle(&all_callbacks);
	votequorum_handle_t third = open_handle(NULL);
	votequorum_handle_t again;

	printf("slots %u %u, different %d, check set %d %d\n", (unsigned)second, (unsigned)third,
	       second != third, second >> 32 != 0, third >> 32 != 0);
	printf("top bit of check %d %d\n", (int)(second >> 63), (int)(third >> 63));
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(second)));
	again = open_handle(&all_callbacks);
	printf("slot used again %d, same handle %d\n", (unsigned)again == (unsigned)second,
	       again == second);
	bad_handle("zero", 0);
	bad_handle("finalized", second);
	bad_handle("other check", third ^ (UINT64_C(1) << 32));
	bad_handle("far slot", third + 1000);
	bad_handle("negative slot", third | UINT64_C(0x80000000));
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(third)));
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(third)));
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(again)));
}

static void contexts(void)
{
	static int first, second;
	votequorum_handle_t other = open_handle(NULL);
	void *context = &first;

	printf("context_get = %s", cs_error_name(votequorum_context_get(other, &context)));
	printf(" null %d\n", context == NULL);
	printf("context_set = %s\n", cs_error_name(votequorum_context_set(other, &second)));
	printf("context_get = %s", cs_error_name(votequorum_context_get(other, &context)));
	printf(" same %d\n", context == &second);
	printf("context_set(NULL) = %s\n", cs_error_name(votequorum_context_set(other, NULL)));
	printf("context_get = %s", cs_error_name(votequorum_context_get(other, &context)));
	printf(" null %d\n", context == NULL);
	votequorum_finalize(other);
}

static void infos(void)
{
	static const unsigned nodes[] = { 0, 1, 2, 3, 4, FAR_NODE, 0x7fffffff, 0xffffffff };

	for (unsigned i = 0; i < sizeof(nodes) / sizeof(nodes[0]); i++) {
		ask(nodes[i]);
	}
}

static void track_with(unsigned flags)
{
	votequorum_handle_t other = open_handle(&all_callbacks);

	printf("trackstart(%u) = %s\n", flags,
	       cs_error_name(votequorum_trackstart(other, 0x1122334455667788, flags)));
	printf("readable %d\n", readable(other));
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ALL)));
	printf("readable %d\n", readable(other));
	printf("again trackstart(%u) = %s\n", flags, cs_error_name(votequorum_trackstart(other, 2, flags)));
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ALL)));
	printf("trackstop = %s\n", cs_error_name(votequorum_trackstop(other)));
	printf("trackstop = %s\n", cs_error_name(votequorum_trackstop(other)));
	printf("trackstart(%u) = %s\n", flags, cs_error_name(votequorum_trackstart(other, 3, flags)));
	printf("finalize with events waiting = %s\n", cs_error_name(votequorum_finalize(other)));
}

static void finalize_inside(votequorum_handle_t which, uint64_t context,
			    votequorum_ring_id_t ring, uint32_t entries, uint32_t list[])
{
	on_nodes(which, context, ring, entries, list);
	printf("  finalize = %s\n", cs_error_name(votequorum_finalize(which)));
}

static void getinfo_inside(votequorum_handle_t which, uint64_t context, uint32_t quorate,
			   uint32_t entries, votequorum_node_t list[])
{
	struct votequorum_info info;

	on_quorum(which, context, quorate, entries, list);
	printf("  getinfo = ");
	print_info(votequorum_getinfo(which, 0, &info), &info);
}

static void dispatches(void)
{
	static const int flags[] = { 0, 5, 77, -1 };
	votequorum_callbacks_t only_quorum = { .votequorum_quorum_notify_fn = getinfo_inside };
	votequorum_callbacks_t ending = all_callbacks;
	votequorum_handle_t other = open_handle(&all_callbacks);

	for (unsigned i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		printf("dispatch(%d) = %s\n", flags[i], cs_error_name(votequorum_dispatch(other, flags[i])));
	}
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ALL)));
	printf("dispatch(NONBLOCKING) = %s\n",
	       cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ONE_NONBLOCKING)));
	printf("trackstart = %s\n", cs_error_name(votequorum_trackstart(other, 5, CS_TRACK_CHANGES)));
	printf("dispatch(ONE) = %s\n", cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ONE)));
	printf("dispatch(NONBLOCKING) = %s\n",
	       cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ONE_NONBLOCKING)));
	printf("dispatch(NONBLOCKING) = %s\n",
	       cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ONE_NONBLOCKING)));
	votequorum_finalize(other);

	ending.votequorum_nodelist_notify_fn = finalize_inside;
	for (int flag = CS_DISPATCH_ONE; flag <= CS_DISPATCH_ONE_NONBLOCKING; flag++) {
		other = open_handle(&ending);
		votequorum_trackstart(other, 6, CS_TRACK_CURRENT);
		printf("finalized inside dispatch(%d) = %s\n", flag,
		       cs_error_name(votequorum_dispatch(other, flag)));
	}

	other = open_handle(&only_quorum);
	votequorum_trackstart(other, 7, CS_TRACK_CURRENT);
	printf("only one callback: dispatch(ONE) = %s\n",
	       cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ONE)));
	votequorum_finalize(other);
	other = open_handle(NULL);
	votequorum_trackstart(other, 8, CS_TRACK_CURRENT);
	printf("no callbacks: dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(other, CS_DISPATCH_ALL)));
	printf("readable %d\n", readable(other));
	votequorum_finalize(other);
}

/*
 * The daemon replies to a change of votes before its totem message is delivered, and applies the change
 * on delivery. It replies to a device's registration only after delivery, so after a registration all
 * earlier changes are applied and their events are queued.
 */
static void settle(void)
{
	if (votequorum_qdevice_register(handle, "fence") != CS_OK ||
	    remove_device("fence") != CS_OK) {
		printf("cannot wait for changes\n");
	}
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
}

static cs_error_t expect(unsigned votes)
{
	cs_error_t result;

	last_expected_event = 0;
	result = votequorum_setexpected(handle, votes);
	printf("setexpected(%u) = %s\n", votes, cs_error_name(result));
	while (result == CS_OK && last_expected_event == 0) {
		printf("dispatch(ONE) = %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE)));
	}
	return result;
}

static void expectations(void)
{
	unsigned before = ask(0).highest_expected;
	unsigned values[] = { 0, 1, before - 1, before, before + 1, before, 100 };

	votequorum_trackstart(handle, 9, CS_TRACK_CHANGES_ONLY);
	for (unsigned i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
		if (expect(values[i]) == CS_OK) {
			ask(0);
			printf("dispatch(ALL) = %s\n",
			       cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
		}
	}
	expect(before);
	ask(0);
	printf("trackstop = %s\n", cs_error_name(votequorum_trackstop(handle)));
}

static void try_votes(unsigned node, unsigned votes)
{
	printf("setvotes(%u, %u) = %s\n", node, votes, cs_error_name(votequorum_setvotes(handle, node, votes)));
}

/* Needs at least two members: a single node's votes could not be lowered again. */
static void votes(void)
{
	unsigned before = ask(0).highest_expected;

	votequorum_trackstart(handle, 10, CS_TRACK_CHANGES_ONLY);
	try_votes(FAR_NODE, 1);
	try_votes(2, 2);
	settle();
	ask(2);
	ask(0);
	try_votes(2, 1);
	settle();
	expect(before);
	try_votes(1, 0);
	settle();
	ask(1);
	try_votes(2, 0);
	try_votes(1, 1);
	settle();
	ask(0);
	printf("trackstop = %s\n", cs_error_name(votequorum_trackstop(handle)));
}

static void tracking(void)
{
	for (unsigned flags = 0; flags <= 8; flags++) {
		track_with(flags);
	}
	track_with(0xff);
}

static cs_error_t rename_device(const char *old, const char *new)
{
	return wait_name(votequorum_qdevice_update(handle, old, new), new);
}

static char *name_of(char *buffer, unsigned length)
{
	memset(buffer, 'n', length);
	buffer[length] = '\0';
	return buffer;
}

static void unregistered_device(const char *name)
{
	votequorum_ring_id_t ring = last_ring;

	printf("unregister = %s\n", cs_error_name(remove_device(name)));
	printf("update = %s\n", cs_error_name(rename_device(name, "other")));
	printf("poll = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 1, ring)));
	printf("master_wins = %s\n", cs_error_name(votequorum_qdevice_master_wins(handle, name, 1)));
}

static void device_names(void)
{
	static const unsigned lengths[] = { 0, 1, 253, 254, 255, 256, 1000 };
	char name[1001];

	for (unsigned i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
		name_of(name, lengths[i]);
		printf("name of %u bytes:\n", lengths[i]);
		unregistered_device(name);
		printf("register = %s\n", cs_error_name(votequorum_qdevice_register(handle, name)));
		ask(0);
		printf("update = %s\n", cs_error_name(rename_device(name, "short")));
		printf("update = %s\n", cs_error_name(rename_device("short", name)));
		printf("unregister = %s\n", cs_error_name(remove_device(name)));
	}
}

static void device_polls(const char *name)
{
	votequorum_ring_id_t good = last_ring, late = last_ring, foreign = last_ring;

	late.seq += 4;
	foreign.nodeid += 1;
	printf("poll = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 0, good)));
	ask(0);
	printf("poll = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 1, good)));
	ask(0);
	printf("poll late ring = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 1, late)));
	printf("poll foreign ring = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 1, foreign)));
	printf("poll wrong name = %s\n", cs_error_name(votequorum_qdevice_poll(handle, "wrong", 1, good)));
	printf("poll empty name = %s\n", cs_error_name(votequorum_qdevice_poll(handle, "", 1, good)));
	printf("poll vote 2 = %s\n", cs_error_name(votequorum_qdevice_poll(handle, name, 2, good)));
	ask(0);
}

static void device(void)
{
	votequorum_handle_t tracker = open_handle(&all_callbacks);

	votequorum_trackstart(tracker, 11, CS_TRACK_CHANGES);
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(tracker, CS_DISPATCH_ALL)));
	device_names();
	printf("register = %s\n", cs_error_name(votequorum_qdevice_register(handle, "one")));
	printf("register again = %s\n", cs_error_name(votequorum_qdevice_register(handle, "one")));
	printf("register other = %s\n", cs_error_name(votequorum_qdevice_register(handle, "two")));
	printf("register elsewhere = %s\n", cs_error_name(votequorum_qdevice_register(tracker, "one")));
	ask(0);
	device_polls("one");
	printf("master_wins wrong = %s\n", cs_error_name(votequorum_qdevice_master_wins(handle, "two", 1)));
	printf("master_wins = %s\n", cs_error_name(votequorum_qdevice_master_wins(handle, "one", 1)));
	ask(0);
	printf("master_wins off = %s\n", cs_error_name(votequorum_qdevice_master_wins(handle, "one", 0)));
	printf("update wrong = %s\n", cs_error_name(rename_device("two", "three")));
	printf("update = %s\n", cs_error_name(rename_device("one", "three")));
	printf("poll old name = %s\n", cs_error_name(votequorum_qdevice_poll(handle, "one", 1, last_ring)));
	printf("poll new name = %s\n", cs_error_name(votequorum_qdevice_poll(handle, "three", 1, last_ring)));
	ask(0);
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(tracker, CS_DISPATCH_ALL)));
	printf("unregister wrong = %s\n", cs_error_name(remove_device("one")));
	printf("unregister = %s\n", cs_error_name(remove_device("three")));
	printf("unregister again = %s\n", cs_error_name(remove_device("three")));
	ask(0);
	printf("dispatch(ALL) = %s\n", cs_error_name(votequorum_dispatch(tracker, CS_DISPATCH_ALL)));
	votequorum_finalize(tracker);
}

static const struct {
	const char *name;
	void (*run)(void);
} sections[] = {
	{ "handles", handles },		  { "contexts", contexts }, { "infos", infos },
	{ "tracking", tracking },	  { "votes", votes },	    { "dispatches", dispatches },
	{ "expectations", expectations }, { "device", device },     { "settle", settle },
};

int main(int count, char *arguments[])
{
	start();
	handle = open_handle(&all_callbacks);
	for (int i = 1; i < count; i++) {
		printf("--- %s\n", arguments[i]);
		for (unsigned j = 0; j < sizeof(sections) / sizeof(sections[0]); j++) {
			if (strcmp(arguments[i], sections[j].name) == 0) {
				sections[j].run();
			}
		}
	}
	printf("finalize = %s\n", cs_error_name(votequorum_finalize(handle)));
	return 0;
}
