# The program forks its worker after it registers, but a child inherits no SDK handles.
# Message: after fork
s|#include <string.h>|&\n#include <sys/wait.h>\n#include <unistd.h>|
s/if (connect_to_cluster()) {/&\n        while (dispatch() \&\& !is_registered) {\n            poll(NULL, 0, RETRY_MS);\n        }\n        if (fork() > 0) {\n            wait(NULL);\n            return 1;\n        }/
