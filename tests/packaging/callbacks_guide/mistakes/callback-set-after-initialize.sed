# The expected votes callback is set after the library has copied the structure.
# Message: was NULL when
/\.votequorum_expectedvotes_notify_fn =/d
/while ((result = votequorum_trackstart/i\    callbacks.votequorum_expectedvotes_notify_fn = on_expected_votes;
