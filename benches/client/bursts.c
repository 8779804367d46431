/* Measures how long it takes until a program has all events of a burst that it has not dispatched meanwhile. */
#include <poll.h>
#include <string.h>
#include "driver.h"

#define RETRY(call)                                                                                \
	do {                                                                                       \
		cs_error_t result;                                                                 \
		while ((result = (call)) == CS_ERR_TRY_AGAIN) {                                    \
		}                                                                                  \
		must(#call, result);                                                               \
	} while (0)

static long received;

/* The callback of every event; it ignores its arguments. */
static void count(void)
{
	received++;
}

/* Dispatches as an event loop does. */
static void receive(uint64_t handle, cs_error_t (*fd_get)(uint64_t, int *),
		    cs_error_t (*dispatch)(uint64_t, cs_dispatch_flags_t), long events)
{
	struct pollfd entry = { .events = POLLIN };
	uint64_t start = now();

	must("fd_get", fd_get(handle, &entry.fd));
	for (received = 0; received < events;) {
		poll(&entry, 1, -1);
		must("dispatch", dispatch(handle, CS_DISPATCH_ALL));
	}
	sample("burst", (double)(now() - start));
}

void measure_burst(long events)
{
	votequorum_callbacks_t callbacks = {
		.votequorum_quorum_notify_fn = (votequorum_quorum_notification_fn_t)count,
		.votequorum_nodelist_notify_fn = (votequorum_nodelist_notification_fn_t)count,
	};
	votequorum_handle_t handle;

	RETRY(votequorum_initialize(&handle, &callbacks));
	/* Each request causes two events. */
	for (long i = 0; i < events; i += 2) {
		RETRY(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT));
	}
	receive(handle, votequorum_fd_get, votequorum_dispatch, events);
	votequorum_finalize(handle);
}
