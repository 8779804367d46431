/*
 * Threads use one handle at the same time: SENDERS multicast COUNT messages each, one thread requests, and the main
 * thread dispatches. Every tenth message has BIG bytes more. Each message must arrive once, whole and in its sender's
 * order. Usage: threads SENDERS COUNT BYTES BIG
 */
#include <pthread.h>
#include "cpg_common.h"

#define MOST_SENDERS 16

struct content {
	uint32_t sender;
	uint32_t number;
	uint32_t sum;
	uint32_t unused;
};

static cpg_handle_t handle;
static uint32_t senders, messages;
static size_t bytes, big;
static uint32_t next_of[MOST_SENDERS];
static uint32_t delivered_count, faults;
static int is_member, ended;

static size_t length_of(uint32_t number)
{
	return sizeof(struct content) + bytes + (number % 10 == 9 ? big : 0);
}

static void deliver(cpg_handle_t from, const struct cpg_name *group, uint32_t node, uint32_t pid,
		    void *message, size_t length)
{
	struct content *content = message;

	(void)from, (void)group, (void)node, (void)pid;
	delivered_count++;
	if (length < sizeof(*content) || content->sender >= senders) {
		printf("damaged message of %zu bytes\n", length);
		faults++;
		return;
	}
	if (content->number != next_of[content->sender] || length != length_of(content->number) ||
	    content->sum != sum_of(content + 1, length - sizeof(*content))) {
		printf("sender %u: message %u of %zu bytes instead of %u\n", content->sender,
		       content->number, length, next_of[content->sender]);
		faults++;
	}
	next_of[content->sender] = content->number + 1;
}

static void change(cpg_handle_t from, const struct cpg_name *group,
		   const struct cpg_address *members, size_t member_count,
		   const struct cpg_address *left, size_t left_count,
		   const struct cpg_address *joined, size_t joined_count)
{
	(void)from, (void)group, (void)members, (void)left, (void)left_count, (void)joined;
	is_member = member_count == 1 && joined_count == 1;
}

static void *send_all(void *argument)
{
	uint32_t sender = (uint32_t)(uintptr_t)argument;
	struct content *content = malloc(sizeof(*content) + bytes + big);

	for (uint32_t number = 0; number < messages; number++) {
		size_t length = length_of(number);
		cs_error_t result;

		memset(content + 1, (int)(number * 7 + sender), length - sizeof(*content));
		*content = (struct content){ sender, number,
					     sum_of(content + 1, length - sizeof(*content)), 0 };
		result = multicast(handle, content, length);
		if (result != CS_OK) {
			printf("sender %u, message %u: %s\n", sender, number, cs_error_name(result));
			exit(1);
		}
	}
	free(content);
	return NULL;
}

static void *ask(void *argument)
{
	unsigned int node = 0, first = 0;

	(void)argument;
	cpg_local_get(handle, &first);
	while (!__atomic_load_n(&ended, __ATOMIC_RELAXED)) {
		cs_error_t result = cpg_local_get(handle, &node);

		if (result != CS_OK || node != first) {
			printf("local_get = %s %u\n", cs_error_name(result), node);
			exit(1);
		}
	}
	return NULL;
}

int main(int count, char *arguments[])
{
	cpg_callbacks_t callbacks = { deliver, change };
	struct cpg_name group = named("threads");
	pthread_t threads[MOST_SENDERS + 1];
	cs_error_t result;

	begin();
	if (count != 5) {
		return 2;
	}
	senders = (uint32_t)atoi(arguments[1]);
	messages = (uint32_t)atoi(arguments[2]);
	bytes = (size_t)atol(arguments[3]);
	big = (size_t)atol(arguments[4]);
	result = cpg_initialize(&handle, &callbacks);
	if (result == CS_OK) {
		result = join(handle, &group);
	}
	if (result != CS_OK) {
		printf("not joined: %s\n", cs_error_name(result));
		return 1;
	}
	while (!is_member && cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	for (uintptr_t i = 0; i < senders; i++) {
		pthread_create(&threads[i], NULL, send_all, (void *)i);
	}
	pthread_create(&threads[senders], NULL, ask, NULL);
	while (delivered_count < senders * messages) {
		result = cpg_dispatch(handle, CS_DISPATCH_ONE);
		if (result != CS_OK) {
			printf("dispatch = %s after %u messages\n", cs_error_name(result),
			       delivered_count);
			return 1;
		}
	}
	for (uint32_t i = 0; i < senders; i++) {
		pthread_join(threads[i], NULL);
	}
	__atomic_store_n(&ended, 1, __ATOMIC_RELAXED);
	pthread_join(threads[senders], NULL);
	result = cpg_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING);
	printf("%u messages, %u faults, then %s\n", delivered_count, faults, cs_error_name(result));
	return cpg_finalize(handle) != CS_OK;
}
