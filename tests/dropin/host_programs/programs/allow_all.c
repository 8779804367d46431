/* Runs a program under a seccomp filter that allows everything: allow_all PROGRAM ARGUMENT... */
#include "filters.h"

int main(int count, char **arguments)
{
	(void)count;
	filter_call(SYS_read, SECCOMP_RET_ALLOW);
	execv(arguments[1], arguments + 1);
	return 64;
}
