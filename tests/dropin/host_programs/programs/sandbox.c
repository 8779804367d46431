/*
 * Runs a program under a seccomp filter: sandbox PROGRAM ARGUMENT...
 * ALLOWED is a file with the numbers of the system calls that pass; REFUSAL is what others get.
 */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <linux/filter.h>
#include <linux/seccomp.h>

static const unsigned allowed[] = {
#include ALLOWED
};

#define COUNT (sizeof(allowed) / sizeof(allowed[0]))

int main(int count, char **arguments)
{
	static struct sock_filter filter[2 * COUNT + 2];
	struct sock_fprog program = {0, filter};

	filter[program.len++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS,
							     offsetof(struct seccomp_data, nr));
	for (unsigned i = 0; i < COUNT; i++) {
		filter[program.len++] =
			(struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, allowed[i], 0, 1);
		filter[program.len++] =
			(struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	}
	filter[program.len++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, REFUSAL);
	if (count < 2 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
	    prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0) {
		perror("sandbox");
		return 64;
	}
	execv(arguments[1], arguments + 1);
	perror(arguments[1]);
	return 64;
}
