/* Causes an event for each callback of corosync 3.1. The callback that the argument names is lost. */
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PRINTS(name) static void name(void) { puts(#name); }
#define UNLESS_LOST(name) (strcmp(argv[1], #name) == 0 ? NULL : (void *)name)

PRINTS(votequorum_quorum) PRINTS(votequorum_nodelist) PRINTS(votequorum_expectedvotes)
PRINTS(quorum_quorum) PRINTS(quorum_nodelist) PRINTS(cmap_notify) PRINTS(cfg_shutdown)
PRINTS(cpg_deliver) PRINTS(cpg_confchg) PRINTS(cpg_totem_confchg)

static void *ask_for_shutdown(void *unused)
{
    corosync_cfg_handle_t cfg;

    corosync_cfg_initialize(&cfg, NULL);
    corosync_cfg_try_shutdown(cfg, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST);
    return unused;
}

int main(int argc, char **argv)
{
    votequorum_callbacks_t of_votes = {UNLESS_LOST(votequorum_quorum),
        UNLESS_LOST(votequorum_expectedvotes), UNLESS_LOST(votequorum_nodelist)};
    quorum_model_v1_data_t of_quorum = {QUORUM_MODEL_V1, UNLESS_LOST(quorum_quorum),
        UNLESS_LOST(quorum_nodelist)};
    cpg_model_v1_data_t of_cpg = {CPG_MODEL_V1, UNLESS_LOST(cpg_deliver), UNLESS_LOST(cpg_confchg),
        UNLESS_LOST(cpg_totem_confchg), CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
    corosync_cfg_callbacks_t of_cfg = {UNLESS_LOST(cfg_shutdown)};
    uint64_t votes, quorum, cpg, cmap, cfg, tracker;
    uint32_t type;
    pthread_t thread;

    votequorum_initialize(&votes, &of_votes);
    votequorum_trackstart(votes, 0, CS_TRACK_CHANGES);
    votequorum_setexpected(votes, 4);
    quorum_model_initialize(&quorum, QUORUM_MODEL_V1, (void *)&of_quorum, &type, NULL);
    quorum_trackstart(quorum, CS_TRACK_CHANGES);
    cpg_model_initialize(&cpg, CPG_MODEL_V1, (void *)&of_cpg, NULL);
    cpg_join(cpg, &(struct cpg_name){1, "g"});
    cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &(struct iovec){"m", 1}, 1);
    cmap_initialize(&cmap);
    cmap_track_add(cmap, "key", CMAP_TRACK_ADD, (void *)cmap_notify, NULL, &tracker);
    cmap_set_uint8(cmap, "key", 1);
    if (UNLESS_LOST(cmap_notify) == NULL) {
        cmap_track_delete(cmap, tracker);
    }
    corosync_cfg_initialize(&cfg, &of_cfg);
    corosync_cfg_trackstart(cfg, 0);
    pthread_create(&thread, NULL, ask_for_shutdown, NULL);
    sleep(1);
    votequorum_dispatch(votes, CS_DISPATCH_ALL);
    quorum_dispatch(quorum, CS_DISPATCH_ALL);
    cpg_dispatch(cpg, CS_DISPATCH_ALL);
    cmap_dispatch(cmap, CS_DISPATCH_ALL);
    corosync_cfg_dispatch(cfg, CS_DISPATCH_ALL);
    return pause();
}
