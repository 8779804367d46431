/* Linked into every program: these tests have no mount namespace, so a mount by root would change the machine. */
#include <stdio.h>
#include <stdlib.h>

int __wrap_mount(void)
{
	fputs("this test calls mount(); add it to NEEDS_ROOT in tests/basic/functions/cases.rs\n", stderr);
	exit(1);
}
