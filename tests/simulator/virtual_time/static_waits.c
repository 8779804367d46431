/* Waits until its input ends or, with -DITIMER, until a timer ends it. */
#include <sys/time.h>
#include <unistd.h>

int main(void)
{
	char byte;

#ifdef ITIMER
	setitimer(ITIMER_REAL, &(struct itimerval) { .it_value = { 3, 0 } }, NULL);
#endif
	return read(0, &byte, 1);
}
