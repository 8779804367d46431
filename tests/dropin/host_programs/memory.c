/*
 * Each allocation of votequorum_initialize() in turn fails, with all later ones. The program replaces
 * malloc() for the library.
 */
#include "one_service.h"
#include "resources.h"
#include "failing.h"

static unsigned seen;

static void count_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			 uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)context, (void)quorate, (void)entries, (void)list;
	seen++;
}

/* `again`: in later connections of the process instead of the first. */
static void fail_each_allocation(bool again)
{
	votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = count_quorum};
	votequorum_handle_t handle;
	struct votequorum_info info;
	cs_error_t result;
	long allocations = 0;
	unsigned refusals = 0;
	int before;

	is_of_program = 1;
	printf("lines are buffered now\n");
	if (again) {
		printf("again");
		printf(" %s", cs_error_name(votequorum_initialize(&handle, &callbacks)));
		printf(" %s\n", cs_error_name(votequorum_finalize(handle)));
	}
	before = descriptors();
	for (;; allocations++) {
		failed = 0;
		countdown = allocations;
		result = votequorum_initialize(&handle, &callbacks);
		countdown = -1;
		if (failed == 0) {
			break;
		}
		refusals |= 1u << result;
		if (result == CS_OK) {
			votequorum_finalize(handle);
		}
		if (descriptors() != before) {
			printf("allocation %ld: %d descriptors\n", allocations,
			       descriptors() - before);
			return;
		}
	}
	printf("some allocations %d, refused with", allocations > 3);
	for (int code = 0; code < 32; code++) {
		if (refusals & 1u << code) {
			printf(" %s", cs_error_name(code));
		}
	}
	printf(", initialize %s\n", cs_error_name(result));
	if (result != CS_OK) {
		return;
	}
	only_one = 0;
	countdown = 0;
	failed = 0;
	int results[] = {
		votequorum_getinfo(handle, 0, &info),
		votequorum_trackstart(handle, 0, CS_TRACK_CHANGES),
		votequorum_dispatch(handle, CS_DISPATCH_ALL),
		votequorum_setvotes(handle, 99, 1),
		votequorum_qdevice_register(handle, "device"),
		votequorum_qdevice_unregister(handle, "device"),
		votequorum_trackstop(handle),
		votequorum_finalize(handle),
	};
	countdown = -1;
	printf("without memory:");
	for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++) {
		printf(" %s", cs_error_name(results[i]));
	}
	printf(", %u events, %ld allocations\n", seen, failed);
}

#define FIRST "lines are buffered now\n"
#define AGAIN FIRST "again CS_OK CS_OK\n"
#define REFUSED                                                                                    \
	"some allocations 1, refused with CS_ERR_NO_MEMORY, initialize CS_OK\n"                    \
	"without memory: CS_OK CS_OK CS_OK CS_ERR_NAME_NOT_FOUND CS_OK CS_OK CS_OK CS_OK, "        \
	"1 events, 0 allocations\n"

/* Without memory for its first connection, the original never makes one. */
TEST(initialize_out_of_memory_returns_no_memory, .ours = FIRST REFUSED,
     .original = FIRST "some allocations 0, refused with CS_ERR_LIBRARY, initialize CS_ERR_LIBRARY\n")
{
	fail_each_allocation(false);
}

TEST(later_initialize_out_of_memory_returns_no_memory, .both = AGAIN REFUSED)
{
	fail_each_allocation(true);
}

TEST(initialize_with_one_failed_allocation_returns_no_memory, .ours = FIRST REFUSED)
{
	only_one = 1;
	fail_each_allocation(false);
}

TEST(later_initialize_with_one_failed_allocation_returns_no_memory, .both = AGAIN REFUSED)
{
	only_one = 1;
	fail_each_allocation(true);
}
