/* Runs libqb's main loop for a minute, with a timer of 100 ms. */
#include <qb/qbdefs.h>
#include <qb/qbloop.h>

static qb_loop_t *loop;
static int left = 600;

static void tick(void *data)
{
	qb_loop_timer_handle timer;

	if (left-- > 0)
		qb_loop_timer_add(loop, QB_LOOP_MED, 100 * QB_TIME_NS_IN_MSEC, data, tick, &timer);
	else
		qb_loop_stop(loop);
}

int main(void)
{
	loop = qb_loop_create();
	tick(0);
	qb_loop_run(loop);
	return 0;
}
