/* Links libvotequorum and another Rust library statically. */
#include <stdio.h>
#include <corosync/votequorum.h>

int catches_own_panic(void);

int main(void)
{
	votequorum_handle_t handle;

	printf("%d", catches_own_panic());
	printf(" %s", cs_strerror(votequorum_initialize(&handle, NULL)));
	printf(" %d\n", catches_own_panic());
	return 0;
}
