/*
 * Corosync's libsam, which uses libquorum and libcmap: the first instance fails, the second succeeds.
 * Usage: sam quorum | cmap
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/cmap.h>
#include <corosync/sam.h>
#include "cs_error.h"
#include "library.h"

static void result(const char *call, cs_error_t error)
{
	printf("%s = %s\n", call, cs_error_name(error));
}

/* What libsam's server has stored, without its process id. */
static void print_state(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t list;
	cmap_handle_t handle;
	char *text;

	result("initialize", cmap_initialize(&handle));
	result("iter_init", cmap_iter_init(handle, "resources.process.", &list));
	while (cmap_iter_next(handle, list, key, NULL, NULL) == CS_OK) {
		printf("%s", strrchr(key, '.'));
		if (cmap_get_string(handle, key, &text) == CS_OK) {
			printf(" %s", text);
			free(text);
		}
		printf("\n");
	}
	cmap_finalize(handle);
}

int main(int count, char *arguments[])
{
	int uses = count == 2 && strcmp(arguments[1], "cmap") == 0 ? SAM_RECOVERY_POLICY_CMAP : SAM_RECOVERY_POLICY_QUORUM;
	unsigned instance = 0;

	name_library("quorum_initialize");
	result("sam_initialize", sam_initialize(0, (sam_recovery_policy_t)(SAM_RECOVERY_POLICY_RESTART | uses)));
	result("sam_register", sam_register(&instance));
	result("sam_start", sam_start());
	printf("instance %u\n", instance);
	if (instance == 1) {
		_exit(3);
	}
	print_state();
	result("sam_stop", sam_stop());
	result("sam_finalize", sam_finalize());
	return 0;
}
