AC_INIT([monitor], [1])
AM_INIT_AUTOMAKE([foreign])
AC_PROG_CC

PKG_CHECK_MODULES([CLUSTER], [quorate libvotequorum ncssdk])
PKG_CHECK_VAR([CLUSTER_LIBDIR], [quorate], [libdir])

AC_CONFIG_LINKS([busy.toml:busy.toml])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
