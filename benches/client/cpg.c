/* Measures multicasts to a group whose only member is this process. */
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>
#include <corosync/cpg.h>
#include "driver.h"

static long delivered, changes;
/* Whether the callback asks for its context, as that of Proxmox's pmxcfs does. */
static int wants_context;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t length)
{
	(void)group, (void)node, (void)pid, (void)message, (void)length;
	if (wants_context) {
		must("cpg_context_get", cpg_context_get(handle, &(void *){ NULL }));
	}
	delivered++;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)left, (void)left_count;
	(void)joined, (void)joined_count;
	changes++;
}

static cpg_handle_t handle;
static struct pollfd event = { .events = POLLIN };

static void join(void)
{
	cpg_callbacks_t callbacks = { on_message, on_change };
	struct cpg_name group = { 0 };
	cs_error_t result;

	if (handle != 0) {
		return;
	}
	group.length = (uint32_t)sprintf(group.value, "bench %d", getpid());
	must("cpg_initialize", cpg_initialize(&handle, &callbacks));
	while ((result = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	must("cpg_join", result);
	must("cpg_fd_get", cpg_fd_get(handle, &event.fd));
	while (changes == 0) {
		must("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE));
	}
}

static void send_times(long count, const struct iovec *parts, unsigned part_count)
{
	for (long i = 0; i < count; i++) {
		cs_error_t result;

		while ((result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, part_count)) == CS_ERR_TRY_AGAIN) {
			usleep(100);
		}
		must("cpg_mcast_joined", result);
	}
}

/* Dispatches as an event loop does, until this number of messages has been delivered. */
static void receive_until(long total, cs_dispatch_flags_t mode)
{
	while (delivered < total) {
		poll(&event, 1, -1);
		must("cpg_dispatch", cpg_dispatch(handle, mode));
	}
}

/* The times until all messages are queued for corosync, and until they have returned. */
void measure_delivery(long bytes, long count)
{
	struct iovec part = { calloc(1, (size_t)bytes), (size_t)bytes };
	uint64_t start, queued;

	join();
	delivered = 0;
	start = now();
	send_times(count, &part, 1);
	queued = now();
	receive_until(count, CS_DISPATCH_ALL);
	sample("delivered", (double)(now() - start));
	sample("queued", (double)(queued - start));
	free(part.iov_base);
}

/* Receives messages that have all arrived. Their notification bytes must fit into the socket. */
void measure_backlog(long bytes, long count, cs_dispatch_flags_t mode)
{
	struct iovec part = { calloc(1, (size_t)bytes), (size_t)bytes };
	uint64_t start;

	join();
	delivered = 0;
	send_times(count, &part, 1);
	for (int arrived = 0; arrived < count; ioctl(event.fd, FIONREAD, &arrived)) {
		usleep(500);
	}
	wants_context = mode == CS_DISPATCH_ALL;
	start = now();
	receive_until(count, mode);
	sample("backlog", (double)(now() - start));
	wants_context = 0;
	free(part.iov_base);
}

/* Round trips of a message with eight short headers, which is how pmxcfs sends a file. */
void measure_parts(long bytes, long count)
{
	struct iovec parts[9];
	char *data = calloc(1, (size_t)bytes);
	uint64_t start;

	for (int at = 0; at < 9; at++) {
		parts[at] = (struct iovec){ data, at < 8 ? 8 : (size_t)bytes };
	}
	join();
	delivered = 0;
	wants_context = 1;
	start = now();
	for (long sent = 1; sent <= count; sent++) {
		send_times(1, parts, 9);
		receive_until(sent, CS_DISPATCH_ALL);
	}
	sample("parts", (double)(now() - start) / (double)count);
	wants_context = 0;
	free(data);
}

/* The times to send a single message, and to dispatch it. The wait for its fragments does not count. */
void measure_receipt(long bytes, long count)
{
	struct iovec part = { memset(malloc((size_t)bytes), 1, (size_t)bytes), (size_t)bytes };

	join();
	delivered = 0;
	for (long sent = 1; sent <= count; sent++) {
		uint64_t start = now(), sending, receiving = 0;

		send_times(1, &part, 1);
		sending = now() - start;
		while (delivered < sent) {
			poll(&event, 1, -1);
			start = now();
			must("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE));
			receiving += now() - start;
		}
		sample("send", (double)sending);
		sample("receipt", (double)receiving);
	}
	free(part.iov_base);
}

struct sender {
	pthread_t thread;
	pthread_mutex_t *lock;
	size_t bytes;
	long count;
};

static void *send_all(void *argument)
{
	struct sender *sender = argument;
	struct iovec part = { calloc(1, sender->bytes), sender->bytes };

	for (long i = 0; i < sender->count; i++) {
		cs_error_t result;

		do {
			if (sender->lock != NULL) {
				pthread_mutex_lock(sender->lock);
			}
			result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
			if (sender->lock != NULL) {
				pthread_mutex_unlock(sender->lock);
			}
			if (result == CS_ERR_TRY_AGAIN) {
				usleep(100);
			}
		} while (result == CS_ERR_TRY_AGAIN);
		must("cpg_mcast_joined", result);
	}
	free(part.iov_base);
	return NULL;
}

/* As upstream's cpgbench: one thread sends and receives. */
static void stream_alone(size_t bytes, long count)
{
	struct iovec part = { calloc(1, bytes), bytes };

	for (long sent = 0; delivered < count;) {
		if (sent < count) {
			cs_error_t result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);

			if (result != CS_ERR_TRY_AGAIN) {
				must("cpg_mcast_joined", result);
				sent++;
			}
		}
		must("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ALL));
	}
	free(part.iov_base);
}

/* One thread does all, or other threads send and this one receives. */
void measure_stream(long threads, long locked, long bytes, long count)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	struct sender senders[16];
	uint64_t start;

	join();
	delivered = 0;
	start = now();
	if (threads == 1) {
		stream_alone((size_t)bytes, count);
	} else {
		for (long i = 0; i < threads; i++) {
			senders[i] = (struct sender){ .lock = locked ? &lock : NULL,
						      .bytes = (size_t)bytes,
						      .count = count / threads };
			pthread_create(&senders[i].thread, NULL, send_all, &senders[i]);
		}
		while (delivered < count / threads * threads) {
			must("cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_ONE));
		}
		for (long i = 0; i < threads; i++) {
			pthread_join(senders[i].thread, NULL);
		}
	}
	sample("cpg-stream", (double)(now() - start) / (double)count);
}
