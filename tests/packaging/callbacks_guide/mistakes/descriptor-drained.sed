# The program reads the votequorum descriptor to clear it before it dispatches.
# Message: has not read it
s/#include <string.h>/&\n#include <unistd.h>/
s/poll(ready, 2,.*/&\n            if (ready[0].revents \& POLLIN) {\n                char bytes[64];\n                read(ready[0].fd, bytes, sizeof bytes);\n            }/
