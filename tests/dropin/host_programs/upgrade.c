/* A package upgrade renames another file over the library's while the program runs. */
#include "each_service.h"

#include <errno.h>

/* Starts the test again in its own mount namespace, with a writable overlay on the library's directory. */
static void enter_overlay(void)
{
	execlp("unshare", "unshare", "--mount", "sh", "-ec",
	       "o=/run/overlay; mkdir -p $o; mount -t tmpfs none $o; mkdir $o/upper $o/work\n"
	       "mount -t overlay none $LD_LIBRARY_PATH \\\n"
	       "    -o lowerdir=$LD_LIBRARY_PATH,upperdir=$o/upper,workdir=$o/work\n"
	       "LIBRARY_IN_OVERLAY=1 exec $0 library_replaced",
	       program_invocation_name, (char *)NULL);
}

static void replace_library(void)
{
	struct resources before = resources_held();
	service_t service = opened();
	char command[3 * PATH_MAX];
	Dl_info where;

	if (dladdr(dlsym(RTLD_DEFAULT, SERVICE_SYMBOL), &where) == 0) {
		check(false, "a library that can be replaced");
		return;
	}
	snprintf(command, sizeof(command),
		 "set -e; old=$(realpath %s); cp $old $old.new; echo >> $old.new; mv $old.new $old",
		 where.dli_fname);
	check(system(command) == 0, "replace");
	check(lines_with("/proc/self/maps", "(deleted)") > 0, "the old file is still in use");
	check_result(service_track(service), "track");
	check_result(service_dispatch(service), "dispatch");
	check(exited_with(in_child(exit_connected), 7), "exit status of a child that connects");
	check_usable(service);
	check_nothing_lost(&before);
}

TEST(library_replaced)
{
	if (getenv("LIBRARY_IN_OVERLAY") == NULL) {
		enter_overlay();
	} else {
		replace_library();
	}
}
