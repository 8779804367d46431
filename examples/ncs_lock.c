/*
 * Runs a command while it holds a cluster-wide lock, and exits with the command's status.
 *
 *   cc ncs_lock.c $(pkg-config --cflags --libs ncssdk) -o ncs_lock
 *   ./ncs_lock KEY COMMAND [ARGUMENT...]
 *
 * The command gets the fencing token in NCS_TOKEN. It runs in a process group of its own, so it
 * cannot read from a terminal. ncs_lock releases the lock only after that whole group has ended:
 * - At SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1 or SIGUSR2, the group gets SIGTERM, and SIGKILL ten
 *   seconds later. The same happens to processes that the command leaves behind when it exits.
 * - When the node leaves the cluster (Members == 0), the group gets SIGKILL at once. The cluster
 *   does not wait for that before it passes the lock on, so your storage must check the token. Stop
 *   ncs_lock before you stop corosync, or the next holder can get the same token.
 * The status is 128 + N after signal N, 127 if the command cannot start, and 125 if ncs_lock fails.
 *
 * What ncs_lock cannot do:
 * - After its own SIGKILL, or another fatal signal, the lock is free at once while the command runs
 *   on. The next holder can even get the same token. So never kill ncs_lock without its command.
 * - With two_node, both nodes get the lock when the network splits, and their tokens can be equal.
 *   Use three nodes, or let Pacemaker start ncs_lock on one node after fencing the other.
 * - It does not end a process that leaves the group, as a daemon does.
 */
#include <err.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <ncssdk.h>

enum { OWN_FAILURE = 125, CANNOT_START = 127, MAX_KEY = 32, GRACE_SECONDS = 10 };

static bool is_evicted;

/* Called by ncs_dispatch(), on this program's only thread. */
static void epoch_changed(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)failed, (void)master;
    is_evicted = members == 0;
}

/* Waits for the lock, also through times without quorum or corosync. Returns the fencing token. */
static UINT32 acquire(const char *key, NCS_HANDLE *handle)
{
    for (;; sleep(1)) {
        UINT32 token, members;
        NCS_RETURN result = NCS_Register("ncs_lock", epoch_changed, handle);

        if (result == NCS_SUCCESS) {
            result = NCS_Lock(*handle, key, strlen(key));
            if (result == NCS_SUCCESS)
                result = NCS_Query_Epoch(*handle, &token, &members);
            if (result == NCS_SUCCESS)
                return token;
            NCS_Deregister(*handle);
        }
        if (result != NCS_NOT_MEMBER)
            errx(OWN_FAILURE, "cannot lock '%s': NCS_RETURN %u; see man NCS_Register and NCS_Lock", key, result);
        warnx("waiting until this node is in a cluster with quorum");
    }
}

/* Returns a descriptor for the signals that supervise() handles, and the previous signal mask. */
static int catch_signals(sigset_t *previous)
{
    const int numbers[] = {SIGCHLD, SIGALRM, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    struct sigaction action;
    sigset_t caught;

    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&caught);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        /* A signal that the caller ignores, as nohup does, stays ignored. */
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&caught, numbers[i]);
    }
    sigprocmask(SIG_BLOCK, &caught, previous);
    return signalfd(-1, &caught, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Returns the command's wait status, once no process of its group is left. */
static int supervise(pid_t command, int signals, int callbacks)
{
    struct pollfd inputs[] = {{.fd = signals, .events = POLLIN}, {.fd = callbacks, .events = POLLIN}};
    bool is_ending = false;
    int command_status = -1; /* Until the command has exited. */

    for (;;) {
        struct signalfd_siginfo received = {.ssi_signo = SIGCHLD};
        int status;
        pid_t ended;

        poll(inputs, 2, -1);
        ncs_dispatch(0, NCS_DISPATCH_ALL);
        if (inputs[0].revents && read(signals, &received, sizeof(received)) < 0)
            continue;
        while ((ended = waitpid(-command, &status, WNOHANG)) > 0) {
            if (ended == command)
                command_status = status;
        }
        if (ended < 0)
            return command_status;
        if (is_evicted || received.ssi_signo == SIGALRM) {
            kill(-command, SIGKILL);
        } else if (!is_ending && (command_status != -1 || received.ssi_signo != SIGCHLD)) {
            is_ending = true;
            kill(-command, SIGTERM);
            kill(-command, SIGCONT); /* A stopped command could not handle SIGTERM. */
            alarm(GRACE_SECONDS);
        }
    }
}

int main(int argc, char **argv)
{
    NCS_HANDLE handle;
    sigset_t mask;
    char token[16];
    int callbacks;

    if (argc < 3 || !*argv[1] || strlen(argv[1]) > MAX_KEY)
        errx(OWN_FAILURE, "usage: ncs_lock KEY COMMAND [ARGUMENT...], with a KEY of 1 to 32 bytes");
    if (ncs_fd_get(0, &callbacks) != NCS_SUCCESS)
        errx(OWN_FAILURE, "cannot get a descriptor for the callbacks");
    snprintf(token, sizeof(token), "%u", acquire(argv[1], &handle));

    /* As a subreaper, this process can wait for the command's orphans too. */
    int signals = catch_signals(&mask);
    if (signals < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 || setenv("NCS_TOKEN", token, 1) < 0)
        err(OWN_FAILURE, "cannot prepare for %s", argv[2]);
    pid_t command = fork();
    if (command == 0 && setpgid(0, 0) == 0 && sigprocmask(SIG_SETMASK, &mask, NULL) == 0)
        execvp(argv[2], argv + 2);
    if (command <= 0)
        err(CANNOT_START, "cannot start %s", argv[2]);
    setpgid(command, command); /* The child may not have run yet. */

    int status = supervise(command, signals, callbacks);
    if (is_evicted)
        warnx("this node has left the cluster, and has lost the lock '%s'", argv[1]);
    NCS_Deregister(handle); /* Releases the lock. */
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
