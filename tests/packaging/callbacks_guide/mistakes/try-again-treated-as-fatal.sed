# CS_ERR_TRY_AGAIN from a nonblocking dispatch is taken for the end of corosync.
# Message: the program has exited
s/quorum, CS_DISPATCH_ALL/quorum, CS_DISPATCH_ONE_NONBLOCKING/
