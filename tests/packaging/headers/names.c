/* What programs take from corosync's headers besides the libraries' API: Pacemaker, pmxcfs, dlm_controld and
 * corosync's own tools. Includes no standard header itself. Prints nothing; a wrong value aborts it. */
#include <corosync/cmap.h>

static void standard_names_of_cmap_h(void)
{
    pthread_mutex_t mutex;
    cmap_handle_t handle = 0;
    hdb_handle_t *same = &handle;
    char *text = (char *)calloc(1, 8);

    assert(text != NULL && strlen(text) == 0 && *same == 0);
    free(text);
    assert(getpid() > 0);
    assert(strcmp(HDB_D_FORMAT, "%" PRIu64) == 0);
    assert(strcmp(HDB_X_FORMAT, "%" PRIx64) == 0);
    assert(strcmp(CS_PRI_NODE_ID, "%u") == 0);

    hdb_database_lock_init(&mutex);
    hdb_database_lock(&mutex);
    assert(pthread_mutex_trylock(&mutex) == EBUSY);
    hdb_database_unlock(&mutex);
    assert(pthread_mutex_trylock(&mutex) == 0);
    hdb_database_unlock(&mutex);
    hdb_database_lock_destroy(&mutex);
}

#include <corosync/corodefs.h>
#include <corosync/hdb.h>

static void constants_of_corodefs_h(void)
{
    enum corosync_service_types first = CMAP_SERVICE;

    assert(first == 0 && CFG_SERVICE == 1 && CPG_SERVICE == 2 && QUORUM_SERVICE == 3);
    assert(PLOAD_SERVICE == 4 && VOTEQUORUM_SERVICE == 5 && MON_SERVICE == 6 && WD_SERVICE == 7);
    assert(PROCESSOR_COUNT_MAX == 384);
    assert(TOTEMIP_ADDRLEN == 16);
}

int main(void)
{
    standard_names_of_cmap_h();
    constants_of_corodefs_h();
    return 0;
}
