#ifndef QUORATE_H_DEFINED
#define QUORATE_H_DEFINED 
#include <stddef.h>
#include <stdint.h>
enum quorate_error {
    QUORATE_OK = 0,
    QUORATE_ERR_INVALID = 1,
    QUORATE_ERR_STATE = 2,
    QUORATE_ERR_HANDLE = 3,
    QUORATE_ERR_TIMEOUT = 4,
    QUORATE_ERR_SYSTEM = 5,
};
enum quorate_running {
    QUORATE_DOWN = 0,
    QUORATE_UP = 1,
    QUORATE_LEAVING = 2,
    QUORATE_PAUSED = 3,
};
struct quorate;
typedef struct quorate quorate_t;
typedef enum quorate_error quorate_error_t;
typedef enum quorate_running quorate_running_t;
struct quorate_ring_id {
    uint32_t nodeid;
    uint64_t seq;
};
typedef struct quorate_ring_id quorate_ring_id_t;
struct quorate_node {
    uint32_t node_id;
    quorate_running_t running;
    uint32_t is_quorate;
    uint32_t members;
    quorate_ring_id_t ring_id;
    uint32_t node_votes;
    uint32_t node_expected_votes;
    uint32_t highest_expected;
    uint32_t total_votes;
    uint32_t quorum;
    uint32_t flags;
};
typedef struct quorate_node quorate_node_t;
#ifdef __cplusplus
extern "C" {
#endif
const char *quorate_error_text(void);
quorate_t *quorate_start(uint32_t nodes);
quorate_t *quorate_start_with(const char *const *arguments);
quorate_error_t quorate_stop(quorate_t *cluster);
quorate_error_t quorate_up(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_kill(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_leave(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_restart(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_pause(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_resume(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_partition(quorate_t *cluster, const char *groups);
quorate_error_t quorate_heal(quorate_t *cluster);
quorate_error_t quorate_set_votes(quorate_t *cluster, uint32_t node, uint32_t votes);
quorate_error_t quorate_set_expected(quorate_t *cluster, uint32_t node, uint32_t votes);
quorate_error_t quorate_qdevice_vote(quorate_t *cluster, uint32_t node, int vote);
quorate_error_t quorate_qdevice_stop(quorate_t *cluster, uint32_t node);
quorate_error_t quorate_qdevice_unregister(quorate_t *cluster,
                                           uint32_t node);
quorate_error_t quorate_reload(quorate_t *cluster,
                               const char *file);
quorate_error_t quorate_set_key(quorate_t *cluster,
                                uint32_t node,
                                const char *key,
                                const char *value);
quorate_error_t quorate_do(quorate_t *cluster, const char *step);
quorate_error_t quorate_step(quorate_t *cluster);
quorate_error_t quorate_advance_ms(quorate_t *cluster, uint64_t ms);
quorate_error_t quorate_wait_idle(quorate_t *cluster,
                                  uint64_t limit_ms);
quorate_error_t quorate_wait_connected(quorate_t *cluster,
                                       uint32_t node,
                                       uint32_t connections,
                                       uint64_t limit_ms);
int quorate_is_quorate(const quorate_t *cluster, uint32_t node);
quorate_error_t quorate_get_node(const quorate_t *cluster, uint32_t node, quorate_node_t *state);
quorate_error_t quorate_get_members(const quorate_t *cluster,
                                    uint32_t node,
                                    uint32_t *members,
                                    size_t room,
                                    size_t *count);
quorate_error_t quorate_get_time_us(const quorate_t *cluster, uint64_t *us);
quorate_error_t quorate_run_dir(const quorate_t *cluster,
                                uint32_t node,
                                char *buffer,
                                size_t size);
quorate_error_t quorate_use_node(const quorate_t *cluster,
                                 uint32_t node);
#ifdef __cplusplus
}
#endif
#endif
