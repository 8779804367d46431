/* Uses libqb's handle database by the names of corosync/hdb.h, next to libqb's own headers. A wrong result aborts it. */
#include <qb/qbdefs.h>
#include <qb/qbipcc.h>

#include <corosync/cmap.h>

#include <qb/qbhdb.h>
#include <qb/qblog.h>

DECLARE_HDB_DATABASE(declared, NULL)

static void use_database(struct hdb_handle_database *database)
{
    hdb_handle_t handle;
    qb_handle_t found;
    void *instance, *again;

    assert(hdb_handle_create(database, 8, &handle) == 0);
    assert(hdb_handle_get(database, handle, &instance) == 0);
    assert(hdb_handle_get_always(database, hdb_nocheck_convert(hdb_base_convert(handle)), &again) == 0);
    assert(again == instance);
    hdb_iterator_reset(database);
    assert(hdb_iterator_next(database, &again, &found) == 0 && found == handle);
    assert(hdb_handle_refcount_get(database, handle) == 4);
    while (hdb_handle_refcount_get(database, handle) > 1)
        assert(hdb_handle_put(database, handle) == 0);
    assert(hdb_handle_destroy(database, handle) == 0);
    assert(hdb_handle_get(database, handle, &instance) != 0);
}

int main(void)
{
    struct hdb_handle_database created;

    use_database(&declared);
    hdb_create(&created);
    use_database(&created);
    hdb_destroy(&created);
    return 0;
}
