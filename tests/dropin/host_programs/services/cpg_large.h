/* Messages that libcpg receives on the heap. */
#define MESSAGE_LEN 20000
#include "cpg_messages.h"
