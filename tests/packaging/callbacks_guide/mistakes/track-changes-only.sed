# The program tracks with CS_TRACK_CHANGES_ONLY, which leaves out the initial state.
# Message: not with CS_TRACK_CHANGES_ONLY
s/CS_TRACK_CHANGES)/CS_TRACK_CHANGES_ONLY)/
