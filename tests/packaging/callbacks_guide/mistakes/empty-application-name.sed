# The program registers with an empty name and retries the refusal forever.
# Message: has never registered
s/NCS_Register("monitor"/NCS_Register(""/
