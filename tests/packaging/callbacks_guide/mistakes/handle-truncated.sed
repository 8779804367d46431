# The 64-bit votequorum handle is kept in a 32-bit variable.
# Message: the program has exited
s/static votequorum_handle_t quorum/static uint32_t quorum/
s/cs_error_t result;/&\n    votequorum_handle_t handle;/
s/initialize(&quorum/initialize(\&handle/
/while ((result = votequorum_trackstart/i\    quorum = handle;
