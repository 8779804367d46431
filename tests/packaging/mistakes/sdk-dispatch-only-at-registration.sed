# The SDK is dispatched only at registration, as if its thread ran the later callbacks.
# Message: call ncs_dispatch
s/return ncs_dispatch(.*/return true;/
/is_registered = NCS_Register/a\        ncs_dispatch(0, NCS_DISPATCH_ALL);
