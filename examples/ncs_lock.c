/*
 * Runs a command while it holds a cluster-wide lock, and exits with the command's status.
 *
 *   cc ncs_lock.c $(pkg-config --cflags --libs ncssdk) -o ncs_lock
 *   ./ncs_lock KEY COMMAND [ARGUMENT...]
 *
 * The command gets the fencing token in NCS_TOKEN. It runs in a process group of its own, so it can
 * write to the terminal, but is stopped with a message if it reads there. The lock is released only
 * after these processes have ended:
 * - When the command ends, its group gets ten seconds to finish, as the gzip of >(gzip) needs. The
 *   rest then gets SIGTERM, and SIGKILL ten seconds later. A daemon that has left the group stays.
 * - At SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1 or SIGUSR2, all descendants of the command get
 *   SIGTERM, and SIGKILL ten seconds later. Without /proc, only its group does.
 * - When the node leaves the cluster (Members == 0), they get SIGKILL at once. The cluster does not
 *   wait for that before it passes the lock on, so your storage must check the token. Stop ncs_lock
 *   before you stop corosync, or the next holder can get the same token.
 * The status is 128 + N if signal N has cut the command or its output short, 127 if the command
 * cannot start, and 125 if ncs_lock fails. After a SIGINT, ncs_lock dies of that signal.
 *
 * ncs_lock has two processes. The first holds the lock. Its child, the supervisor, starts the command
 * and adopts the command's orphans. So the supervisor's descendants are exactly the job, without
 * any child that ncs_lock has inherited from a shell, such as the cat of > >(cat).
 *
 * What ncs_lock cannot do:
 * - After its own SIGKILL, or another fatal signal, the lock is free before the command has ended,
 *   and the next holder can get the same token. So never kill ncs_lock without its command.
 * - With two_node, both nodes get the lock when the network splits, and their tokens can be equal.
 *   Use three nodes, or let Pacemaker start ncs_lock on one node after fencing the other.
 * - It does not notice that a process under timeout(1) is stopped for reading from the terminal.
 */
#include <err.h>
#include <glob.h>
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

enum { OWN_FAILURE = 125, CANNOT_START = 127, MAX_KEY = 32, GRACE_SECONDS = 10, MAX_PROCESSES = 65536 };

/* The signal that tells the supervisor that the lock is lost. */
#define LOCK_LOST SIGRTMIN

static sigset_t caught, original_mask;
static bool is_evicted, is_interrupted;

/* The supervisor's state. A scope is P_PID for the command, P_PGID for its group, or P_ALL. */
static pid_t command;
static int command_status = -1; /* As from waitpid(), once the command has ended. */
static idtype_t widest_scope = P_ALL;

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

/* Blocks the signals that both processes wait for. */
static void catch_signals(void)
{
    const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    struct sigaction action;

    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&caught);
    sigaddset(&caught, SIGCHLD);
    sigaddset(&caught, SIGALRM);
    sigaddset(&caught, LOCK_LOST);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        /* A signal that the caller ignores, as nohup does, stays ignored. */
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&caught, numbers[i]);
    }
    sigprocmask(SIG_BLOCK, &caught, &original_mask);
}

/* Reaps all children that have ended, and tells whether none is left in the scope. */
static bool has_ended(idtype_t scope)
{
    siginfo_t info;
    pid_t child;
    int status;

    while ((child = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (child == command && WIFSTOPPED(status))
            warnx("the command is stopped; if it needs input, use a pipe, as it cannot read from the terminal");
        else if (child == command)
            command_status = status;
    }
    return waitid(scope, command, &info, WEXITED | WNOHANG | WNOWAIT) < 0;
}

/* Returns 0 once the scope has ended, or else the first signal that arrives. */
static int await_end(idtype_t scope)
{
    /* No signal tells that a daemon has left the group, so look again and again. */
    const struct timespec interval = {.tv_nsec = 50000000};

    while (!has_ended(scope)) {
        int received = sigtimedwait(&caught, NULL, scope == P_PGID ? &interval : NULL);

        if (received > 0 && received != SIGCHLD)
            return received;
    }
    return 0;
}

/* Lists the processes first, so that the signal spares what their handlers start. */
static void send_to(idtype_t scope, int number)
{
    static pid_t found[MAX_PROCESSES];
    size_t count = 1;

    found[0] = getpid();
    for (size_t i = 0; scope == P_ALL && i < count; i++) {
        char pattern[64];
        glob_t threads = {0};

        snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/children", found[i]);
        glob(pattern, 0, NULL, &threads);
        for (size_t thread = 0; thread < threads.gl_pathc; thread++) {
            FILE *children = fopen(threads.gl_pathv[thread], "re");

            while (children && count < MAX_PROCESSES && fscanf(children, "%d", &found[count]) == 1)
                count++;
            if (children)
                fclose(children);
        }
        globfree(&threads);
    }
    kill(-command, number);
    for (size_t i = 1; i < count; i++) {
        if (getpgid(found[i]) != command)
            kill(found[i], number);
    }
}

/* Ends a scope because of the signal `received`: by SIGTERM unless the lock is lost, then by SIGKILL. */
static void end(idtype_t scope, int received)
{
    if (received != LOCK_LOST) {
        send_to(scope, SIGTERM);
        send_to(scope, SIGCONT); /* A stopped process could not handle SIGTERM. */
        alarm(GRACE_SECONDS);
        while ((received = await_end(scope)) && received != SIGALRM) {
            if (scope != widest_scope || received == LOCK_LOST)
                end(widest_scope, received);
        }
    }
    /* A process may fork just before it is killed. */
    for (; !has_ended(scope); usleep(10000))
        send_to(scope, SIGKILL);
}

static int exit_status(int status)
{
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* The supervisor's main function. */
static int supervise(char **words)
{
    char own_children[64];

    /* This path is also missing if /proc belongs to another PID namespace. */
    snprintf(own_children, sizeof(own_children), "/proc/self/task/%d/children", getpid());
    if (access(own_children, R_OK) < 0)
        widest_scope = P_PGID;
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 || prctl(PR_SET_PDEATHSIG, LOCK_LOST) < 0)
        err(OWN_FAILURE, "cannot prepare for %s", words[0]);
    command = fork();
    if (command == 0 && setpgid(0, 0) == 0 && sigprocmask(SIG_SETMASK, &original_mask, NULL) == 0)
        execvp(words[0], words);
    if (command <= 0)
        err(CANNOT_START, "cannot start %s", words[0]);
    setpgid(command, command); /* The child may not have run yet. */
    signal(SIGPIPE, SIG_IGN);  /* Or a message that nobody reads would release the lock. */

    int received = await_end(P_PID);
    if (!received) {
        alarm(GRACE_SECONDS);
        received = await_end(P_PGID);
    }
    if (received == SIGALRM) {
        warnx("ending the processes that the command has left behind");
        end(P_PGID, received);
    } else if (received) {
        /* The command may have succeeded while its group has not finished the output. */
        if (!has_ended(P_PGID) && command_status == 0)
            command_status = W_EXITCODE(0, received == LOCK_LOST ? SIGKILL : SIGTERM);
        end(widest_scope, received);
    }
    return exit_status(command_status);
}

/* Passes signals and an eviction on to the supervisor. Returns its status, once it has ended. */
static int hold_lock(pid_t supervisor, int signals, int callbacks)
{
    struct pollfd inputs[] = {{.fd = signals, .events = POLLIN}, {.fd = callbacks, .events = POLLIN}};
    struct signalfd_siginfo received;
    int status;

    for (;;) {
        poll(inputs, 2, -1);
        ncs_dispatch(0, NCS_DISPATCH_ALL);
        if (is_evicted)
            kill(supervisor, LOCK_LOST);
        if (read(signals, &received, sizeof(received)) < 0)
            continue;
        is_interrupted |= received.ssi_signo == SIGINT;
        if (received.ssi_signo != SIGCHLD)
            kill(supervisor, received.ssi_signo);
        else if (waitpid(supervisor, &status, WNOHANG) > 0)
            return exit_status(status);
    }
}

int main(int argc, char **argv)
{
    NCS_HANDLE handle;
    char token[16];
    int callbacks;

    if (argc < 3 || !*argv[1] || strlen(argv[1]) > MAX_KEY)
        errx(OWN_FAILURE, "usage: ncs_lock KEY COMMAND [ARGUMENT...], with a KEY of 1 to 32 bytes");
    if (ncs_fd_get(0, &callbacks) != NCS_SUCCESS)
        errx(OWN_FAILURE, "cannot get a descriptor for the callbacks");
    snprintf(token, sizeof(token), "%u", acquire(argv[1], &handle));

    catch_signals();
    int signals = signalfd(-1, &caught, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals < 0 || setenv("NCS_TOKEN", token, 1) < 0)
        err(OWN_FAILURE, "cannot prepare for %s", argv[2]);
    pid_t supervisor = fork();
    if (supervisor < 0)
        err(CANNOT_START, "cannot start %s", argv[2]);
    if (supervisor == 0)
        _exit(supervise(argv + 2));

    int status = hold_lock(supervisor, signals, callbacks);
    if (is_evicted)
        warnx("this node has left the cluster, and has lost the lock '%s'", argv[1]);
    NCS_Deregister(handle); /* Releases the lock. */
    /* A shell leaves its loop at Ctrl-C only if the running program dies of the signal. */
    if (is_interrupted && raise(SIGINT) == 0)
        sigprocmask(SIG_SETMASK, &original_mask, NULL);
    return status;
}
