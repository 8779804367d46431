/*
 * Two threads send a message every ten minutes, and a third dispatches. The count of deliveries has a mutex and a condition.
 * With the argument "race", the senders also count without the mutex. With "serve" too, it then stays until it is ended.
 */
#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>

enum { SENDERS = 2, ROUNDS = 6, INTERVAL = 600 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER, never = PTHREAD_COND_INITIALIZER;
static sem_t finished;
static cpg_handle_t cpg;
static unsigned int self;
static int delivered, races;
static volatile sig_atomic_t alarms;
volatile int sent;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *bytes,
                       size_t size)
{
    pthread_mutex_lock(&mutex);
    delivered += node == self && size == 5 && memcmp(bytes, "work", size) == 0;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
}

static void *dispatch(void *unused)
{
    cpg_dispatch(cpg, CS_DISPATCH_BLOCKING);
    return NULL;
}

static void ask_for_quorum(void)
{
    quorum_handle_t quorum;
    uint32_t type;
    int quorate;

    assert(quorum_initialize(&quorum, NULL, &type) == CS_OK);
    assert(quorum_getquorate(quorum, &quorate) == CS_OK);
    assert(quorum_finalize(quorum) == CS_OK);
}

static void *send_work(void *unused)
{
    for (int round = 0; round < ROUNDS; round++) {
        struct iovec part = {.iov_base = "work", .iov_len = 5};
        struct timespec until;
        unsigned int node;

        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += INTERVAL;
        pthread_mutex_lock(&mutex);
        while (pthread_cond_timedwait(&never, &mutex, &until) != ETIMEDOUT) {
        }
        pthread_mutex_unlock(&mutex);
        sleep(1);
        if (races) {
            sent++; /* the race */
        }
        sleep(1);
        ask_for_quorum();
        assert(cpg_local_get(cpg, &node) == CS_OK);
        assert(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &part, 1) == CS_OK);
        poll(NULL, 0, 1000);
    }
    sem_post(&finished);
    return NULL;
}

static void on_alarm(int number)
{
    alarms++;
}

int main(int argc, char **argv)
{
    const struct cpg_name group = {.length = 7, .value = "workers"};
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message};
    pthread_t dispatcher, senders[SENDERS];
    time_t start = time(NULL);

    races = argc > 1 && strcmp(argv[1], "race") == 0;
    signal(SIGALRM, on_alarm);
    alarm(1);
    sleep(10);
    assert(alarms == 1);
    if (fork() == 0) {
        _exit(sleep(1));
    }
    wait(NULL);
    sem_init(&finished, 0, 0);
    assert(cpg_initialize(&cpg, &callbacks) == CS_OK);
    assert(cpg_local_get(cpg, &self) == CS_OK);
    assert(cpg_join(cpg, &group) == CS_OK);
    pthread_create(&dispatcher, NULL, dispatch, NULL);
    for (int i = 0; i < SENDERS; i++) {
        pthread_create(&senders[i], NULL, send_work, NULL);
    }
    pthread_mutex_lock(&mutex);
    while (delivered < SENDERS * ROUNDS) {
        pthread_cond_wait(&changed, &mutex);
    }
    pthread_mutex_unlock(&mutex);
    for (int i = 0; i < SENDERS; i++) {
        sem_wait(&finished);
        pthread_join(senders[i], NULL);
    }
    printf("%d messages in %ld minutes\n", SENDERS * ROUNDS, (long)(time(NULL) - start) / 60);
    while (argc > 2) {
        pause();
    }
    cpg_finalize(cpg);
    return pthread_join(dispatcher, NULL);
}
