/* Makes its cluster crash, and prints the error of the call that causes that, and of the stop. */
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>

int main(void)
{
    quorate_t *cluster = quorate_start(3);

    if (quorate_use_node(cluster, 1) || quorate_kill(cluster, 1) || system("rm -r \"${QUORATE_RUN_DIR:?}\""))
        return 2;
    if (quorate_up(cluster, 1) == QUORATE_ERR_SYSTEM)
        puts(quorate_error_text());
    if (quorate_stop(cluster) == QUORATE_ERR_SYSTEM)
        puts(quorate_error_text());
    return system("test ! -e \"${QUORATE_RUN_DIR%/*}+crash\"") != 0;
}
