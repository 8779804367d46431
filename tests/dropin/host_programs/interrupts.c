/*
 * siglongjmp() from signal handlers and thread cancellation end calls at random instructions. The handle
 * still works afterwards, in all threads.
 */
#include "each_service.h"

#include <poll.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <sys/time.h>
#include <time.h>

enum { ROUNDS = 500 };

static unsigned below(unsigned limit)
{
	static unsigned seed = 1;

	seed = seed * 1103515245 + 12345;
	return (seed >> 8) % limit;
}

static void spin(long nanoseconds)
{
	struct timespec start, now;

	clock_gettime(CLOCK_MONOTONIC, &start);
	do {
		clock_gettime(CLOCK_MONOTONIC, &now);
	} while ((now.tv_sec - start.tv_sec) * 1000000000L + now.tv_nsec - start.tv_nsec <
		 nanoseconds);
}

/* Of the function that the interrupted thread calls. */
static volatile int function;

static int failures(service_t service)
{
	int failed = service_call(service) != SERVICE_OK;

	for (int i = 0; i < SERVICE_FUNCTIONS; i++) {
		failed += service_function(service, i) != SERVICE_OK;
	}
	return failed;
}

static sigjmp_buf target;
static volatile sig_atomic_t may_jump;

static void jump(int signal)
{
	(void)signal;
	if (may_jump) {
		may_jump = 0;
		siglongjmp(target, 1);
	}
}

static void jump_at_random_moments(int flags)
{
	struct sigaction action = {.sa_handler = jump, .sa_flags = SA_RESTART | flags};
	service_t service = opened();
	int failed = 0;

	limit_time();
	sigaction(SIGALRM, &action, NULL);
	for (volatile int i = 0; i < rounds(ROUNDS); i++) {
		struct itimerval soon = {{0, 0}, {0, 1 + below(60)}};

		function = i % SERVICE_FUNCTIONS;
		if (sigsetjmp(target, 1) == 0) {
			may_jump = 1;
			setitimer(ITIMER_REAL, &soon, NULL);
			for (;;) {
				service_function(service, function);
			}
		}
		failed += failures(service);
	}
	check(failed == 0, "calls after each jump");
	check_result(service_close(service), "disconnect");
}

TEST(longjmp_at_random_moments)
{
	jump_at_random_moments(0);
}

/* From such a stack glibc runs no cleanup handler. */
TEST(longjmp_from_alternate_stack_within_own)
{
	static const stack_t none = {.ss_flags = SS_DISABLE};
	char bytes[64 * 1024];
	stack_t alternate = {.ss_sp = bytes, .ss_size = sizeof(bytes)};

	check(sigaltstack(&alternate, NULL) == 0, "sigaltstack");
	jump_at_random_moments(SA_ONSTACK);
	sigaltstack(&none, NULL);
}

static void exit_thread(int signal)
{
	(void)signal;
	pthread_exit(NULL);
}

static volatile bool is_calling;

static void *call_for_ever(void *service)
{
	is_calling = true;
	for (;;) {
		service_function(*(service_t *)service, function);
		pthread_testcancel();
	}
	return NULL;
}

static void *call_until_cancelled_at_any_time(void *service)
{
	pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
	return call_for_ever(service);
}

static void end_threads(void *(*body)(void *), void (*end)(pthread_t))
{
	struct resources before = resources_held();
	service_t service = opened();
	int failed = 0;

	limit_time();
	for (int i = 0; i < rounds(ROUNDS); i++) {
		pthread_t caller;

		function = i % SERVICE_FUNCTIONS;
		is_calling = false;
		caller = thread(body, &service);
		while (!is_calling) {
			sched_yield();
		}
		spin(below(100000));
		end(caller);
		failed += failures(service);
		pthread_join(caller, NULL);
		failed += failures(service);
	}
	check(failed == 0, "calls during and after each end");
	check_result(service_close(service), "disconnect");
	check_nothing_lost(&before);
}

static void interrupt(pthread_t thread)
{
	pthread_kill(thread, SIGUSR1);
}

static void cancel(pthread_t thread)
{
	pthread_cancel(thread);
}

TEST(pthread_exit_at_random_moments)
{
	signal(SIGUSR1, exit_thread);
	end_threads(call_for_ever, interrupt);
}

TEST(cancel_at_random_moments)
{
	end_threads(call_for_ever, cancel);
}

TEST(asynchronous_cancel_at_random_moments)
{
	end_threads(call_until_cancelled_at_any_time, cancel);
}

static service_t newest;

static void *connect_for_ever(void *unused)
{
	for (;;) {
		service_open(&newest);
		service_close(newest);
	}
	return unused;
}

static void *connect_until_cancelled_at_any_time(void *unused)
{
	pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
	return connect_for_ever(unused);
}

static void end_connecting_threads(void *(*body)(void *), void (*end)(pthread_t))
{
	struct resources before = resources_held();

	limit_time();
	for (int i = 0; i < rounds(ROUNDS); i++) {
		pthread_t caller = thread(body, NULL);

		spin(below(1000000));
		end(caller);
		pthread_join(caller, NULL);
		/* Fails if the thread has disconnected, or was connecting. */
		service_close(newest);
	}
	check_nothing_lost(&before);
}

TEST(pthread_exit_while_connecting_loses_nothing)
{
	signal(SIGUSR1, exit_thread);
	end_connecting_threads(connect_for_ever, interrupt);
}

TEST(cancel_while_connecting_loses_nothing)
{
	end_connecting_threads(connect_for_ever, cancel);
}

TEST(asynchronous_cancel_while_connecting_loses_nothing)
{
	end_connecting_threads(connect_until_cancelled_at_any_time, cancel);
}

static void *open_cancelled(void *unused)
{
	service_t service;

	pthread_cancel(pthread_self());
	service_open(&service);
	return unused;
}

static void *call_cancelled(void *service)
{
	pthread_cancel(pthread_self());
	service_call(*(service_t *)service);
	return NULL;
}

static bool is_cancelled(pthread_t thread)
{
	void *result;

	pthread_join(thread, &result);
	return result == PTHREAD_CANCELED;
}

/* Otherwise a thread whose replies always arrive at once can't be cancelled. */
TEST(functions_are_cancellation_points)
{
	service_t service = opened();

	check(is_cancelled(thread(open_cancelled, NULL)), "cancelled when it connects");
	check(is_cancelled(thread(call_cancelled, &service)), "cancelled when it calls");
	check_usable(service);
}

static service_t interrupted;
static volatile int nested_failures;

static void call_nested(int signal)
{
	(void)signal;
	nested_failures += service_call(interrupted) != SERVICE_OK;
}

TEST(call_in_signal_handler_during_call)
{
	struct itimerval often = {{0, 150}, {0, 150}}, never = {{0, 0}, {0, 0}};
	int failed = 0;

	limit_time();
	interrupted = opened();
	signal(SIGALRM, call_nested);
	setitimer(ITIMER_REAL, &often, NULL);
	for (int i = 0; i < rounds(20 * ROUNDS); i++) {
		failed += service_call(interrupted) != SERVICE_OK;
	}
	setitimer(ITIMER_REAL, &never, NULL);
	check(failed == 0 && nested_failures == 0, "all calls");
	check_usable(interrupted);
}

static atomic_int delayed, resumed, delayed_failures;

static void wait_until_resumed(int signal)
{
	(void)signal;
	delayed++;
	while (!resumed) {
		poll(NULL, 0, 10);
	}
}

static void *call_delayed(void *thread_id)
{
	*(volatile int *)thread_id = gettid();
	delayed_failures += service_call(interrupted) != SERVICE_OK;
	return NULL;
}

/* The handler stands for a busy machine, on which threads wait for a processor while their replies are there. */
TEST(delayed_threads_get_their_replies)
{
	pthread_t threads[4];

	limit_time();
	interrupted = opened();
	signal(SIGUSR1, wait_until_resumed);
	for (int i = 0; i < 4; i++) {
		volatile int thread_id = 0;

		daemon_order("stop");
		threads[i] = thread(call_delayed, (void *)&thread_id);
		wait_asleep(&thread_id);
		pthread_kill(threads[i], SIGUSR1);
		while (delayed == i) {
			usleep(1000);
		}
		daemon_order("continue");
		check_result(service_call(interrupted), "call meanwhile");
	}
	resumed = true;
	for (int i = 0; i < 4; i++) {
		pthread_join(threads[i], NULL);
	}
	check(delayed_failures == 0, "calls of the delayed threads");
	check_usable(interrupted);
}
