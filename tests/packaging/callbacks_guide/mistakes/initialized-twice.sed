# A second votequorum_initialize() overwrites the handle that tracks changes.
# Message: on the subscribed handle
/return result == CS_OK/i\    votequorum_initialize(&quorum, &callbacks);
