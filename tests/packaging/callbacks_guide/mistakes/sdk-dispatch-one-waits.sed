# NCS_DISPATCH_ONE waits for an epoch while votequorum events are pending.
# Message: no callback or other call blocks
s/NCS_DISPATCH_ALL/NCS_DISPATCH_ONE/
