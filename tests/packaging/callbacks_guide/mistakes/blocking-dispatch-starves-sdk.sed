# The votequorum dispatch blocks forever, so the SDK never gets its turn.
# Message: check that it reaches NCS_Register
s/quorum, CS_DISPATCH_ALL/quorum, CS_DISPATCH_BLOCKING/
