# The context and the flags of votequorum_trackstart() are swapped.
# Message: pass CS_TRACK_CHANGES as the flags
s/0, CS_TRACK_CHANGES)/CS_TRACK_CHANGES, 0)/
