/* Prints the lines that the test compares. Each dispatch indents what its callbacks do. */
#include <stdarg.h>
#include "sequences.h"
#include "cs_error.h"

void record(const struct client *client, const char *format, ...)
{
	va_list arguments;

	printf("%*s%s client %td: ", 2 * nesting, "", client->library->name, client - clients);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

bool record_result(const struct client *client, const char *function, cs_error_t result)
{
	record(client, "%s %s", function, cs_error_name(result));
	return result == CS_OK;
}

/* Two clusters can start with different ring numbers, so the number is relative to the latest. */
void record_ring(const struct client *client, uint32_t nodeid, uint64_t seq)
{
	record(client, "ring %u.%+ld", nodeid, (long)(seq - ring_of(client->node).seq));
}

unsigned checksum(const void *data, size_t len)
{
	const unsigned char *bytes = data;
	unsigned sum = len;

	for (size_t i = 0; i < len; i++) {
		sum = sum * 31 + bytes[i];
	}
	return sum;
}

void fail(const char *what)
{
	printf("failed: %s\n", what);
	exit(1);
}
