/* Restarts its machine, or with an argument powers it off. Only for an ordinary user in a PID namespace. */
#include <sys/reboot.h>

int main(int argc, char **argv)
{
	(void)argv;
	return reboot(argc > 1 ? RB_POWER_OFF : RB_AUTOBOOT);
}
