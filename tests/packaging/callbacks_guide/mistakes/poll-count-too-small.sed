# Only the first descriptor is polled, so an epoch does not wake the program.
# Message: descriptor of ncs_fd_get
s/poll(ready, 2,/poll(ready, 1,/
