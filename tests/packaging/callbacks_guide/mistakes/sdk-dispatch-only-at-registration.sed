# The SDK is dispatched only at registration, as if its thread ran the later callbacks.
# Its descriptor then stays readable, and the loop spins at 100,000 polls per virtual second. The
# program pauses after the first step that fails, because the rest would cost five times as much.
# Message: call ncs_dispatch
s/return ncs_dispatch(.*/static int rounds; return ++rounds < 800000 || poll(NULL, 0, RETRY_MS) == 0;/
/is_registered = NCS_Register/a\        ncs_dispatch(0, NCS_DISPATCH_ALL);
