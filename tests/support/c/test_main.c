/* The main function of a file of TESTs that has none of its own. */
#include "library.h"
#include "test.h"

__attribute__((weak)) int main(int count, char **arguments)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
#ifdef LIBRARY_SYMBOL
	name_library(LIBRARY_SYMBOL);
#endif
	return run_test(count, arguments);
}
