/* Random choices. The originals call random() themselves, so the program has its own state. */
#include "sequences.h"

static unsigned state;

void seed_random(unsigned seed)
{
	state = seed;
}

unsigned below(unsigned limit)
{
	return rand_r(&state) % limit;
}

bool one_in(unsigned chances)
{
	return below(chances) == 0;
}

/* Mostly a few events, and sometimes about as many as a batch holds. */
int burst_length(void)
{
	return ONE_OF(1, 1, 1, 2, 2, 3, 3, 5, 8, 12, 32, 63, 64, 65, 110);
}

/* Returns at least 2.5 MiB, at any alignment. */
void *random_bytes(void)
{
	static unsigned char bytes[3 << 20];
	static size_t filled;

	for (unsigned own_state = 1; filled < sizeof(bytes); filled++) {
		bytes[filled] = rand_r(&own_state);
	}
	return bytes + below(4096);
}
