/* Connects with every library. Prints the results, and each of Quorate's variables that a library looks up. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include "cs_error.h"

#ifdef OURS
#include "ncssdk.h"
#include "quorate.h"

static void ignore(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}
#endif

/* Takes the place of the C library's function. */
char *getenv(const char *name)
{
	size_t len = strlen(name);

	if (strstr(name, "QUORATE_") == name || strcmp(name, "XDG_RUNTIME_DIR") == 0 || strcmp(name, "TMPDIR") == 0) {
		printf("reads %s\n", name);
	}
	for (char **entry = environ; *entry != NULL; entry++) {
		if (strncmp(*entry, name, len) == 0 && (*entry)[len] == '=') {
			return *entry + len + 1;
		}
	}
	return NULL;
}

int main(void)
{
	uint64_t handle;
	uint32_t type;

	puts(cs_error_name(votequorum_initialize(&handle, NULL)));
	puts(cs_error_name(quorum_initialize(&handle, NULL, &type)));
	puts(cs_error_name(cmap_initialize(&handle)));
	puts(cs_error_name(corosync_cfg_initialize(&handle, NULL)));
	puts(cs_error_name(cpg_initialize(&handle, NULL)));
#ifdef OURS
	NCS_HANDLE registration;

	if (NCS_Register("variables", ignore, &registration) != NCS_SUCCESS) {
		puts("not registered");
	}
	if (quorate_start(1) != NULL) {
		puts("started a cluster");
	}
#endif
	return 0;
}
