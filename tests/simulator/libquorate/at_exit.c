/* A handler of atexit(3) stops the cluster, and prints the verdict. */
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>

static quorate_t *cluster;

static void stop(void)
{
	printf("%d '%s'\n", quorate_stop(cluster), quorate_error_text());
}

int main(void)
{
	cluster = quorate_start(3);
	return cluster == NULL || atexit(stop) != 0;
}
