/* Messages that libcpg sends in two fragments. */
#define MESSAGE_LEN 1100000
#include "cpg_messages.h"
