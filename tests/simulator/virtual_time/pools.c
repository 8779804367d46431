/* Many threads wait with a timeout at once, by functions that the preload library calls in slices; see waits.h. */
#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

#include "waits.h"

#define THREADS 64

static pthread_t threads[THREADS];
static sem_t work;

static void start_pool(void *(*worker)(void *))
{
	for (int i = 0; i < THREADS; i++)
		CHECK(pthread_create(&threads[i], NULL, worker, NULL) == 0);
}

static void join_pool(void)
{
	for (int i = 0; i < THREADS; i++)
		CHECK(pthread_join(threads[i], NULL) == 0);
}

static void *await_work(void *unused)
{
	struct timespec until = in(CLOCK_REALTIME, 100);

	CHECK(sem_timedwait(&work, &until) == 0);
	return unused;
}

/* Time passes beside the pool. */
static void wait_idle_pool(void)
{
	sem_init(&work, 0, 0);
	start_pool(await_work);
	for (int i = 0; i < 10 * SECONDS; i++)
		usleep(100000);
	for (int i = 0; i < THREADS; i++)
		sem_post(&work);
	join_pool();
}

static void *time_out(void *unused)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;

	pthread_mutex_lock(&mutex);
	for (int i = 0; i < SECONDS; i++) {
		struct timespec until = in(CLOCK_REALTIME, 1);

		CHECK(pthread_cond_timedwait(&condition, &mutex, &until) == ETIMEDOUT);
	}
	pthread_mutex_unlock(&mutex);
	return unused;
}

/* Time passes no thread that has yet to notice its deadline. */
static void wait_expiring_pool(void)
{
	start_pool(time_out);
	join_pool();
}

static const struct wait waits[] = { WAIT(idle_pool), WAIT(expiring_pool), { 0 } };

int main(int argc, char **argv)
{
	return run_wait(argc == 2 ? argv[1] : "", waits);
}
