/*
 * Runs a command while it holds a cluster-wide lock, and exits with the command's status.
 *
 *   cc ncs_lock.c $(pkg-config --cflags --libs ncssdk) -o ncs_lock
 *   ./ncs_lock KEY COMMAND [ARGUMENT...]
 *
 * The lock is held until the command and its jobs have ended. `man ncs_lock` has the details.
 *
 * ncs_lock has two processes. The first holds the lock. Its child, the watcher, starts the command
 * and adopts the command's orphans. So the watcher's descendants are exactly the job, without any
 * child that ncs_lock has inherited from a shell, such as the cat of > >(cat).
 *
 * A terminal, timeout(1) and systemd signal the command too, and a second signal would end its
 * clean-up. So the watcher keeps a witness in the command's process group: a cat(1) with blocked
 * signals, which `kill $(pidof ncs_lock)` does not hit.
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

enum { OWN_FAILURE = 125, CANNOT_START = 127, NONE = -1 };
enum { MAX_KEY = 32, MAX_PROCESSES = 65536, MAX_PID = 1 << 22 };

/* The signal that tells the watcher that the lock is lost. */
#define LOCK_LOST SIGRTMIN

static sigset_t caught, original_mask;
static bool is_evicted, is_interrupted;

/* The watcher's state. */
static pid_t command, witness;
static int command_status = -1;     /* As from waitpid(), once the command has ended. */
static bool is_awaited[MAX_PID + 1]; /* By session: our own, and those that we have told to end. */

/* Called by ncs_dispatch(), on this program's only thread. */
static void epoch_changed(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)failed, (void)master;
    is_evicted = members == 0;
}

/* Waits for the lock, also through times without quorum or corosync. Returns the epoch. */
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
    sigaddset(&caught, LOCK_LOST);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        /* A signal that the caller ignores, as nohup does, stays ignored. */
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&caught, numbers[i]);
    }
    sigprocmask(SIG_BLOCK, &caught, &original_mask);
}

/* Reaps the children that have ended, and tells whether there were any. */
static bool reap(void)
{
    bool has_reaped = false;
    int status;

    for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0; has_reaped = true) {
        if (child == command)
            command_status = status;
    }
    return has_reaped;
}

/* Reads the numbers in a file of each of a process's threads. Returns how many are not 0. */
static size_t read_numbers(pid_t process, const char *name, int *numbers, size_t room)
{
    char pattern[64];
    glob_t threads = {0};
    size_t count = 0;

    snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/%s", process, name);
    glob(pattern, 0, NULL, &threads);
    for (size_t thread = 0; thread < threads.gl_pathc; thread++) {
        FILE *file = fopen(threads.gl_pathv[thread], "re");

        while (file && count < room && fscanf(file, "%d", &numbers[count]) == 1)
            count += numbers[count] != 0;
        if (file)
            fclose(file);
    }
    globfree(&threads);
    return count;
}

/* Signals the descendants outside the process group `spared`, and tells whether any is awaited.
 * Lists them first, so that the signal spares what their handlers start. */
static bool signal_job(int number, pid_t spared)
{
    static pid_t found[MAX_PROCESSES];
    size_t count = 1;
    bool is_working = false;
    int memory;

    found[0] = getpid();
    for (size_t i = 0; i < count; i++)
        count += read_numbers(found[i], "children", found + count, MAX_PROCESSES - count);
    for (size_t i = 1; i < count; i++) {
        /* No parent may see its child stopped, because su(1) would then stop itself. */
        pid_t process = found[number == SIGSTOP ? i : count - i], session = getsid(process);

        if (session < 0 || process == witness)
            continue;
        is_awaited[session] |= number == SIGTERM || number == SIGKILL;
        /* A daemon may never reap its zombies, which have no memory. */
        is_working = is_working || (is_awaited[session] && read_numbers(process, "statm", &memory, 1));
        if (getpgid(process) != spared)
            kill(process, number);
    }
    return is_working;
}

static void end_job(int number, pid_t spared)
{
    /* The command may have succeeded while its jobs have not finished their output. */
    if (command_status == 0)
        command_status = W_EXITCODE(0, number);
    /* Stopped processes cannot fork behind the list. The second round stops those that just have. */
    signal_job(SIGSTOP, spared);
    usleep(10000);
    signal_job(SIGSTOP, spared);
    signal_job(number, spared);
    /* A parent that dies during the search hides its stopped children. The second round finds them. */
    signal_job(SIGCONT, NONE);
    signal_job(SIGCONT, NONE);
}

/* Tells whether the witness soon has a signal too. systemd signals a unit's first process first. */
static bool has_witnessed(int number)
{
    char line[256];
    unsigned long long pending = 0;

    for (int tries = 0; tries < 20 && !(pending >> (number - 1) & 1); tries++) {
        usleep(10000);
        snprintf(line, sizeof(line), "/proc/%d/status", witness);
        FILE *status = fopen(line, "re");
        while (status && fgets(line, sizeof(line), status))
            sscanf(line, "ShdPnd: %llx", &pending);
        if (status)
            fclose(status);
    }
    return pending >> (number - 1) & 1;
}

/* Reacts to signals until the command and its jobs have ended. */
static void watch(void)
{
    /* No signal tells that a daemon has left the session, so look again and again. */
    const struct timespec interval = {.tv_nsec = 50000000};
    bool is_lost = false, is_from_keyboard = false, is_seen[NSIG] = {false};

    /* A child that ends during the search hides the orphans that it leaves, so reap afterwards. */
    while (command_status < 0 || signal_job(0, NONE) || reap()) {
        int received = sigtimedwait(&caught, NULL, command_status < 0 && !is_lost ? NULL : &interval);

        if ((is_lost |= received == LOCK_LOST)) {
            end_job(SIGKILL, NONE);
        } else if (received == SIGTSTP || received == SIGTTIN || received == SIGTTOU || received == SIGCONT) {
            /* The first process cannot notice an eviction while the terminal has stopped it. */
            signal_job(received == SIGCONT ? SIGCONT : SIGSTOP, getpgrp());
        } else if (received > 0 && received != SIGCHLD && !is_seen[received]) {
            bool has_group_got_it = has_witnessed(received);

            if (!has_group_got_it)
                reap();
            end_job(SIGTERM, has_group_got_it ? getpgrp() : NONE);
            is_from_keyboard |= has_group_got_it && (received == SIGINT || received == SIGQUIT);
            is_seen[received] = true;
        }
        reap();
        /* A shell's background jobs ignore the signals of the keyboard. */
        if (is_from_keyboard && command_status >= 0) {
            signal_job(SIGTERM, NONE);
            is_from_keyboard = false;
        }
    }
}

static int exit_status(int status)
{
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* The watcher's main function. `name` is that of this program. */
static int run_watcher(char *name, char **words)
{
    const int stops[] = {SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT};
    int silence[2];

    for (size_t i = 0; i < sizeof(stops) / sizeof(*stops); i++)
        sigaddset(&caught, stops[i]);
    sigprocmask(SIG_BLOCK, &caught, NULL);
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 || prctl(PR_SET_PDEATHSIG, LOCK_LOST) < 0)
        err(OWN_FAILURE, "cannot prepare for %s", words[0]);
    /* With the same name, `pkill -9 ncs_lock` would leave nobody to end the command. */
    prctl(PR_SET_NAME, "watcher");
    witness = fork();
    if (witness == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && pipe(silence) == 0 && dup2(silence[0], 0) == 0)
        execlp("cat", "cat", NULL);
    if (witness == 0)
        _exit(0);
    command = fork();
    if (command == 0 && sigprocmask(SIG_SETMASK, &original_mask, NULL) == 0)
        execvp(words[0], words);
    if (command <= 0)
        err(CANNOT_START, "cannot start %s", words[0]);
    size_t room = strlen(name) + 1;
    snprintf(memset(name, 0, room), room, "watcher");
    is_awaited[getsid(0)] = true;
    watch();
    if (witness > 0 && waitpid(witness, NULL, WNOHANG) == 0 && kill(witness, SIGKILL) == 0)
        waitpid(witness, NULL, 0);
    return exit_status(command_status);
}

/* Passes signals and an eviction on to the watcher. Returns its status, once it has ended. */
static int hold_lock(pid_t watcher, int signals, int callbacks)
{
    struct pollfd inputs[] = {{.fd = signals, .events = POLLIN}, {.fd = callbacks, .events = POLLIN}};
    struct signalfd_siginfo received;
    int status;

    for (;;) {
        poll(inputs, 2, -1);
        ncs_dispatch(0, NCS_DISPATCH_ALL);
        if (is_evicted)
            kill(watcher, LOCK_LOST);
        if (read(signals, &received, sizeof(received)) < 0)
            continue;
        is_interrupted |= received.ssi_signo == SIGINT;
        if (received.ssi_signo != SIGCHLD)
            kill(watcher, received.ssi_signo);
        else if (waitpid(watcher, &status, WNOHANG) > 0)
            return exit_status(status);
    }
}

int main(int argc, char **argv)
{
    NCS_HANDLE handle;
    char token[16], own_children[64];
    int callbacks;

    if (argc < 3 || !*argv[1] || strlen(argv[1]) > MAX_KEY)
        errx(OWN_FAILURE, "usage: ncs_lock KEY COMMAND [ARGUMENT...], with a KEY of 1 to 32 bytes");
    /* This path is also missing if /proc belongs to another PID namespace. */
    snprintf(own_children, sizeof(own_children), "/proc/self/task/%d/children", getpid());
    if (access(own_children, R_OK) < 0)
        err(OWN_FAILURE, "cannot follow the command's jobs without %s", own_children);
    if (ncs_fd_get(0, &callbacks) != NCS_SUCCESS)
        errx(OWN_FAILURE, "cannot get a descriptor for the callbacks");
    snprintf(token, sizeof(token), "%u", acquire(argv[1], &handle));

    catch_signals();
    int signals = signalfd(-1, &caught, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals < 0 || setenv("NCS_TOKEN", token, 1) < 0)
        err(OWN_FAILURE, "cannot prepare for %s", argv[2]);
    pid_t watcher = fork();
    if (watcher < 0)
        err(CANNOT_START, "cannot start %s", argv[2]);
    if (watcher == 0)
        _exit(run_watcher(argv[0], argv + 2));

    int status = hold_lock(watcher, signals, callbacks);
    if (is_evicted)
        warnx("this node has left the cluster, and has lost the lock '%s'", argv[1]);
    NCS_Deregister(handle); /* Releases the lock. */
    /* A shell leaves its loop at Ctrl-C only if the running program dies of the signal. */
    if (is_interrupted && raise(SIGINT) == 0)
        sigprocmask(SIG_SETMASK, &original_mask, NULL);
    return status;
}
