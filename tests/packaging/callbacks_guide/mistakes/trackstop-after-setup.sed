# The program calls votequorum_trackstop() as cleanup at the end of its setup.
# Message: is not undone
/return result == CS_OK/i\    votequorum_trackstop(quorum);
