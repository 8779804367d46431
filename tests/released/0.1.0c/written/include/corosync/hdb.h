#ifndef HDB_H_DEFINED
#define HDB_H_DEFINED 
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 
#endif
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
typedef uint64_t hdb_handle_t;
#define HDB_D_FORMAT "%" PRIu64
#define HDB_X_FORMAT "%" PRIx64
#define hdb_database_lock_init(mutex) ((void)pthread_mutex_init((mutex), NULL))
#define hdb_database_lock_destroy(mutex) ((void)pthread_mutex_destroy(mutex))
#define hdb_database_lock(mutex) ((void)pthread_mutex_lock(mutex))
#define hdb_database_unlock(mutex) ((void)pthread_mutex_unlock(mutex))
#ifdef __has_include
#if __has_include(<qb/qbhdb.h>)
#include <qb/qbhdb.h>
#define DECLARE_HDB_DATABASE QB_HDB_DECLARE
#define hdb_base_convert qb_hdb_base_convert
#define hdb_create qb_hdb_create
#define hdb_destroy qb_hdb_destroy
#define hdb_handle_create qb_hdb_handle_create
#define hdb_handle_database qb_hdb
#define hdb_handle_destroy qb_hdb_handle_destroy
#define hdb_handle_get qb_hdb_handle_get
#define hdb_handle_get_always qb_hdb_handle_get_always
#define hdb_handle_put qb_hdb_handle_put
#define hdb_handle_refcount_get qb_hdb_handle_refcount_get
#define hdb_iterator_next qb_hdb_iterator_next
#define hdb_iterator_reset qb_hdb_iterator_reset
#define hdb_nocheck_convert(index) ((unsigned long long)qb_hdb_nocheck_convert(index))
#endif
#endif
#endif
