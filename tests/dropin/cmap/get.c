/* cmap_get(3). */
#include <corosync/cmap.h>
#include "test.h"

TEST(get_missing_key_returns_not_exist)
{
	cmap_handle_t handle;
	uint32_t value;

	check(cmap_initialize(&handle) == CS_OK, "initialize");
	check(cmap_get_uint32(handle, "no.such.key", &value) == CS_ERR_NOT_EXIST, "get");
}
