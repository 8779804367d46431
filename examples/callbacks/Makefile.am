check_PROGRAMS = test_monitor
test_monitor_CFLAGS = $(CLUSTER_CFLAGS)
test_monitor_LDADD = $(CLUSTER_LIBS)
test_monitor_LDFLAGS = -Wl,-rpath,$(CLUSTER_LIBDIR)
TESTS = test_monitor
