/* Finalizes a handle, and joins the thread that dispatches it. Nothing here waits for a time. */
#include <corosync/votequorum.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>

static votequorum_handle_t handle;
static FILE *status;
static sem_t started;

static void *dispatch(void *unused)
{
    status = fopen("/proc/thread-self/stat", "r");
    setbuf(status, NULL);
    sem_post(&started);
    votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    return unused;
}

int main(void)
{
    pthread_t thread;
    char state;

    if (votequorum_initialize(&handle, NULL) != CS_OK) {
        return 1;
    }
    sem_init(&started, 0, 0);
    pthread_create(&thread, NULL, dispatch, NULL);
    sem_wait(&started);
    while (fscanf(status, "%*d (%*[^)]) %c", &state) == 1 && state != 'S') {
        rewind(status);
    }
    votequorum_finalize(handle);
    return pthread_join(thread, NULL);
}
