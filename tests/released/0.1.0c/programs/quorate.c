/* Calls the functions of libquorate for programs, power and flow control, and uses hdb.h and corodefs.h. */
#include <corosync/hdb.h>

#include <assert.h>
#include <corosync/corodefs.h>
#include <quorate.h>
#include <signal.h>
#include <stdio.h>

#define OK(call) assert((call) == QUORATE_OK || !fputs(quorate_error_text(), stderr))
#define SETTLED(call) do { OK(call); OK(quorate_wait_idle(cluster, 600000)); } while (0)

_Static_assert(sizeof(hdb_handle_t) == 8 && TOTEMIP_ADDRLEN == 16 && PROCESSOR_COUNT_MAX == 384, "sizes");
_Static_assert(CMAP_SERVICE == 0 && CFG_SERVICE == 1 && CPG_SERVICE == 2 && QUORUM_SERVICE == 3, "services");
_Static_assert(PLOAD_SERVICE == 4 && VOTEQUORUM_SERVICE == 5 && MON_SERVICE == 6 && WD_SERVICE == 7, "services");

int main(void)
{
    const char *arguments[] = {"--scenario", "scenarios/served.toml", NULL};
    quorate_t *cluster = quorate_start_with(arguments);

    assert(cluster);
    printf(HDB_D_FORMAT " " HDB_X_FORMAT "\n", (hdb_handle_t)1, (hdb_handle_t)1);
    OK(quorate_wait_connected(cluster, 3, 1, 600000));
    SETTLED(quorate_power_off(cluster, 3));
    assert(quorate_flow_control(cluster, 3, 100) == QUORATE_ERR_STATE);
    SETTLED(quorate_power_on(cluster, 3));
    assert(quorate_power_on(cluster, 3) == QUORATE_ERR_STATE && quorate_is_quorate(cluster, 3) == 1);
    SETTLED(quorate_signal(cluster, 2, "listener", SIGKILL));
    assert(quorate_signal(cluster, 2, NULL, SIGHUP) == QUORATE_ERR_INVALID);
    SETTLED(quorate_start_program(cluster, 2, NULL));
    OK(quorate_wait_connected(cluster, 2, 1, 600000));
    SETTLED(quorate_flow_control(cluster, 1, 100));
    OK(quorate_stop(cluster));
    return 0;
}
