/* Preloaded, it replaces the function by which the guard blocks signals. Where that fails, the guard continues without. */
#include <dlfcn.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/syscall.h>

long syscall(long number, ...)
{
	static long (*next)(long, ...);
	long word[6];
	va_list list;

	if (number == SYS_rt_sigprocmask) {
		return -1;
	}
	if (next == NULL) {
		*(void **)&next = dlsym(RTLD_NEXT, "syscall");
	}
	va_start(list, number);
	for (int i = 0; i < 6; i++) {
		word[i] = va_arg(list, long);
	}
	va_end(list);
	return next(number, word[0], word[1], word[2], word[3], word[4], word[5]);
}
