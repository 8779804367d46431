/*
 * A daemon whose members exchange their state after each change. It creates the file `synced` once
 * it has all states. Its argument names the one call that it retries too little, if any.
 */
#include <corosync/cfg.h>
#include <corosync/cpg.h>
#include <err.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *mistake;
static unsigned int awaited;

/* Returns whether to repeat a call. The mistaken call is given up at this attempt. */
static bool retries(cs_error_t result, const char *call, int last_attempt)
{
    static int attempts;
    if (result == CS_ERR_TRY_AGAIN && (++attempts < last_attempt || strcmp(call, mistake) != 0)) {
        usleep(200000);
        return true;
    }
    attempts = 0;
    if (result == CS_ERR_TRY_AGAIN && strcmp(call, "merge") != 0)
        errx(3, "gives up %s", call);
    return false;
}

static void on_state(cpg_handle_t cpg, const struct cpg_name *group, uint32_t node, uint32_t pid,
                     void *message, size_t size)
{
    awaited &= ~(1u << node);
    if (awaited == 0)
        close(creat("synced", 0644));
}

static void on_change(cpg_handle_t cpg, const struct cpg_name *group,
                      const struct cpg_address *members, size_t count,
                      const struct cpg_address *left, size_t left_count,
                      const struct cpg_address *joined, size_t joined_count)
{
    struct iovec state = { "state", 5 };
    bool is_merge = joined_count > 0 && joined[0].reason == CPG_REASON_NODEUP;
    /* Only node 2 makes the mistake, because a search favours the lowest node. */
    const char *call = is_merge && atoi(getenv("QUORATE_NODE")) == 2 ? "merge" : "send";

    unlink("synced");
    awaited = 0;
    for (size_t i = 0; i < count; i++)
        awaited |= 1u << members[i].nodeid;
    while (retries(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &state, 1), call, 5)) {}
}

int main(int argc, char **argv)
{
    cpg_callbacks_t callbacks = { on_state, on_change };
    struct cpg_name group = { 5, "state" };

    mistake = argc > 1 ? argv[1] : "";
    if (chdir(getenv("QUORATE_NODE_DIR")) != 0)
        err(2, "chdir");
    for (;; sleep(1)) {
        cpg_handle_t cpg = 0;
        corosync_cfg_handle_t cfg = 0;

        while (retries(cpg_initialize(&cpg, &callbacks), "initialize", 1)) {}
        while (retries(corosync_cfg_initialize(&cfg, NULL), "cfg", 1)) {}
        while (retries(corosync_cfg_trackstart(cfg, 0), "trackstart", 5)) {}
        while (retries(cpg_join(cpg, &group), "join", 1)) {}
        while (retries(corosync_cfg_trackstop(cfg), "trackstop", 5)) {}
        corosync_cfg_finalize(cfg);
        cpg_dispatch(cpg, CS_DISPATCH_BLOCKING);
        cpg_finalize(cpg);
    }
}
