/* Seccomp filters that single out one system call. */
#ifndef QUORATE_TESTS_FILTERS_H
#define QUORATE_TESTS_FILTERS_H

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static inline void filter_call(unsigned number, unsigned action)
{
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, action),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog program = {4, filter};

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
	    prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0) {
		_exit(1);
	}
}

/* The system call fails from now on. */
static inline void refuse(unsigned number)
{
	filter_call(number, SECCOMP_RET_ERRNO | EPERM);
}

/* The system call kills the process from now on. */
static inline void forbid(unsigned number)
{
	filter_call(number, SECCOMP_RET_KILL_PROCESS);
}

#endif
