# Reads a corosync.log, and fails if a running daemon has lost quorum after the line "the edit begins".
/Corosync Cluster Engine.*starting up|Unloading all Corosync service engines/ { quorate = 0 }
/is within the primary component/ { quorate = seen = 1 }
/is within the non-primary component/ && quorate { loss = $0; quorate = 0 }
/^the edit begins/ { loss = "" }
END { print loss; exit loss != "" || !seen }
