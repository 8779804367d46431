/* Messages that libcpg receives on the stack. */
#define MESSAGE_LEN 64
#include "cpg_messages.h"
