# The program tracks with CS_TRACK_CURRENT, which reports the state only once.
# Message: pass CS_TRACK_CHANGES as the flags
s/CS_TRACK_CHANGES)/CS_TRACK_CURRENT)/
