/* The main function of each file of tests in the parent directory. */
#ifdef SERVICE
#include "../each_service.h"
#else
#include "../one_service.h"
#define SERVICE_SYMBOL "votequorum_initialize"
#endif

int main(int count, char **arguments)
{
	name_library(SERVICE_SYMBOL);
	return run_test(count, arguments);
}
