# A callback locks the mutex that its own thread already holds around the dispatch.
# Message: no callback or other call blocks
s/#include <poll.h>/&\n#include <pthread.h>/
/^static bool is_registered;/a static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
s/seen.expected_votes = votes;/pthread_mutex_lock(\&lock);\n    &\n    pthread_mutex_unlock(\&lock);/
/if (votequorum_dispatch(/i\    pthread_mutex_lock(&lock);
/if (!is_registered) {/i\    pthread_mutex_unlock(&lock);
