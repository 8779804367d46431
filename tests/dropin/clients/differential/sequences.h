/*
 * What the parts of the differential program share. main.c explains the program.
 *
 * A comment that starts with "Difference" marks code that avoids a row of
 * docs/differences.md.
 */
#ifndef QUORATE_TESTS_SEQUENCES_H
#define QUORATE_TESTS_SEQUENCES_H

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/votequorum.h>

enum { NODES = 2, CLIENTS = 7, TRACKERS = 3 };

/* A handle, and what the program remembers about it. */
struct client {
	struct library *library;
	uint64_t handle;
	int node;
	int fd;
	bool is_open;
	bool has_lost_daemon;
	/* The number of this handle's dispatches that are on the stack. */
	int dispatches;
	int cpg_group;
	bool has_joined;
	bool tracks_shutdown;
	bool reads_statistics;
	/* 0 for a tracker that does not exist. */
	uint64_t cmap_trackers[TRACKERS];
};

/* One of the five libraries. */
struct library {
	const char *name;
	/* Sets the client's handle, and returns whether that succeeded. */
	bool (*initialize)(struct client *);
	/* Makes a few random calls. */
	void (*call)(struct client *);
	/* Causes more events than the socket or the ring holds, and returns how many. Optional. */
	long (*flood)(struct client *);
	cs_error_t (*dispatch)(uint64_t, cs_dispatch_flags_t);
	cs_error_t (*fd_get)(uint64_t, int *);
	cs_error_t (*finalize)(uint64_t);
	/* Upper bounds of what a client of the library has not dispatched. */
	long queued_events;
	long queued_bytes;
};

extern struct library libcfg, libcmap, libcpg, libquorum, libvotequorum;

/* main.c */

/* The last client is reserved for floods. */
extern struct client clients[CLIENTS + 1];
/* The number of dispatches that are on the stack. */
extern int nesting;
/* This letter starts the program's groups and keys, and is never printed. */
extern char name_prefix;
/* Whether the other side runs on the same daemons, and must not notice this side's calls. */
extern bool shares_cluster;
/* Whether messages pass through sockets for which the kernel grants less than a mebibyte. */
extern bool has_small_sockets;
extern bool is_original;
extern bool is_flooding;

struct client *client_of(struct library *library, uint64_t handle);
void in_callback(struct client *client, const void *data, size_t len);
void dispatch(struct client *client, cs_dispatch_flags_t mode);
bool make_room(struct library *library, long events, long bytes);

/* cpg.c */

void send_last_messages(struct client *client);

/* cluster.c */

void find_nodes(char **daemon_pids);
void enter_node(int node);
void connect_barrier(int running_nodes);
void disconnect_barrier(void);
void barrier(const struct client *client);
votequorum_ring_id_t ring_of(int node);
int poll_events(int fd, int timeout_ms);

/* random.c */

void seed_random(unsigned seed);
unsigned below(unsigned limit);
bool one_in(unsigned chances);
int burst_length(void);
void *random_bytes(void);

#define ONE_OF(...) \
	((long[]){__VA_ARGS__}[below(sizeof((long[]){__VA_ARGS__}) / sizeof(long))])
#define RARELY_NULL(callback) (!is_flooding && one_in(10) ? NULL : (callback))

/* transcript.c */

__attribute__((format(printf, 2, 3)))
void record(const struct client *client, const char *format, ...);
bool record_result(const struct client *client, const char *function, cs_error_t result);
void record_ring(const struct client *client, uint32_t nodeid, uint64_t seq);
unsigned checksum(const void *data, size_t len);
_Noreturn void fail(const char *what);

/* Calls a function with the client's handle, records the result, and yields whether it is CS_OK. */
#define CALL(client, function, ...) \
	record_result(client, #function, function((client)->handle, ##__VA_ARGS__))
#define INITIALIZE(client, function, ...) \
	record_result(client, #function, function(&(client)->handle, ##__VA_ARGS__))

/* Sets or gets the context, in a library whose functions start with `prefix`. */
#define USE_CONTEXT(client, prefix) \
	do { \
		void *context = (void *)(long)below(100); \
		if (one_in(3)) { \
			CALL(client, prefix##_context_set, context); \
		} else if (CALL(client, prefix##_context_get, (void *)&context)) { \
			record(client, "context %p", context); \
		} \
	} while (0)

/* Repeats a call that is not compared, until the daemon accepts it. */
#define MUST(call) \
	for (cs_error_t result_; (result_ = (call)) != CS_OK; usleep(2000)) \
		if (result_ != CS_ERR_TRY_AGAIN) \
			fail(#call)

#endif
