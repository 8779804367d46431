/*
 * Executes commands from standard input, a name and a number per line, and prints their results.
 * Prints each command before it runs, so that the test can stop the daemon during the call. Writes the
 * duration of the call to standard error.
 */
#include "common.h"

static votequorum_handle_t handle;

static void execute(const char *word, unsigned number)
{
	struct votequorum_info info;
	struct pollfd entry = { .events = POLLIN };
	votequorum_ring_id_t ring = last_ring;

	if (strcmp(word, "initialize") == 0) {
		printf("= %s\n", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
	} else if (strcmp(word, "finalize") == 0) {
		printf("= %s\n", cs_error_name(votequorum_finalize(handle)));
	} else if (strcmp(word, "getinfo") == 0) {
		cs_error_t result = votequorum_getinfo(handle, number, &info);

		printf("= ");
		print_info(result, &info);
	} else if (strcmp(word, "setexpected") == 0) {
		printf("= %s\n", cs_error_name(votequorum_setexpected(handle, number)));
	} else if (strcmp(word, "setvotes") == 0) {
		printf("= %s\n", cs_error_name(votequorum_setvotes(handle, 1, number)));
	} else if (strcmp(word, "trackstart") == 0) {
		printf("= %s\n", cs_error_name(votequorum_trackstart(handle, 12, number)));
	} else if (strcmp(word, "trackstop") == 0) {
		printf("= %s\n", cs_error_name(votequorum_trackstop(handle)));
	} else if (strcmp(word, "dispatch") == 0) {
		printf("= %s\n", cs_error_name(votequorum_dispatch(handle, number)));
	} else if (strcmp(word, "register") == 0) {
		printf("= %s\n", cs_error_name(votequorum_qdevice_register(handle, "device")));
	} else if (strcmp(word, "unregister") == 0) {
		printf("= %s\n", cs_error_name(votequorum_qdevice_unregister(handle, "device")));
	} else if (strcmp(word, "vote") == 0) {
		printf("= %s\n", cs_error_name(votequorum_qdevice_poll(handle, "device", number, ring)));
	} else if (strcmp(word, "poll") == 0) {
		int result = votequorum_fd_get(handle, &entry.fd);

		if (result == CS_OK) {
			poll(&entry, 1, (int)number);
		}
		printf("= %s readable %d hung up %d\n", cs_error_name(result), (entry.revents & POLLIN) != 0,
		       (entry.revents & POLLHUP) != 0);
	} else {
		printf("= what?\n");
	}
}

int main(void)
{
	char word[32];
	unsigned number;

	start();
	while (scanf("%31s %u", word, &number) == 2) {
		int64_t begin = now_ms();

		printf("%s %u\n", word, number);
		execute(word, number);
		fprintf(stderr, "%s %u: %" PRId64 " ms\n", word, number, now_ms() - begin);
	}
	return 0;
}
