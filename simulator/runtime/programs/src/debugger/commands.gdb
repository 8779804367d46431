# Prepares gdb for a program that the run has started. @NEXT@ is a file with the command for its next start.
set confirm off
set breakpoint pending on
set print thread-events off
# A private node has the machine's libraries, and gdb may not be allowed to enter its namespaces.
set sysroot /
# Steps send these.
handle SIGSTOP nostop noprint nopass
handle SIGCONT SIGTERM SIGPIPE nostop noprint pass
define hook-continue
  if $_thread == 0
    shell until test -e "$QUORATE_DEBUG_NEXT"; do sleep 0.05; done
    source @NEXT@
  end
end
# gdb's own would start a copy of the program outside of the cluster.
define run
  continue
end
define start
  tbreak main
  continue
end
