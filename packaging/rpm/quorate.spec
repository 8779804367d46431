# Packages for Fedora, RHEL and SLES, built by `make rpm`.
%global private %{_libdir}/quorate
%global private_headers %{_includedir}/quorate
# The replacements never provide what the originals do. Otherwise the package manager would install Pacemaker without
# corosynclib, and remove it together with the replacements.
%global __provides_exclude_from ^%{private}/
%global __requires_exclude ^lib(votequorum|quorum|cmap|cfg|cpg|corosync_common)[.]so

Name: quorate
Version: %{quorate_version}
Release: 1%{?dist}
Summary: Simulated corosync cluster for testing programs
License: MIT OR Apache-2.0

%description
Runs unmodified programs on the nodes of a simulated cluster that speaks corosync's IPC protocol. Nodes crash, partition and
heal as a scenario says. It requires no daemon, no root and no second machine.

Includes libquorate, which controls such clusters from tests in C.

%package corosynclib
Summary: Drop-in replacements for corosync's client libraries
# Functions that the original lacks.
Provides: libvotequorum.so.8(COROSYNC_VOTEQUORUM_1.1)(64bit)
%description corosynclib
Libraries for programs that are linked with libvotequorum, libquorum, libcmap, libcfg and libcpg of corosync.

The package leaves corosync's own libraries in place and adds a directory that the dynamic linker searches first. Removing the
package restores the originals.

%package corosynclib-devel
Summary: Drop-in replacements for corosync's client libraries (development files)
Requires: %{name}-corosynclib%{?_isa} = %{version}-%{release}
%description corosynclib-devel
Headers, static libraries and pkg-config files. They leave those of corosync in place; select them with
PKG_CONFIG_PATH=%{private}/pkgconfig.

%package -n ncssdk
Summary: Novell's Cluster Services SDK on corosync
%description -n ncssdk
Epoch callbacks and distributed locks for programs written for Novell's Cluster Services SDK. The programs must be recompiled.

%package -n ncssdk-devel
Summary: Novell's Cluster Services SDK on corosync (development files)
Requires: ncssdk%{?_isa} = %{version}-%{release}
%description -n ncssdk-devel
Header, static library, pkg-config file and manual pages.

%install
make install DESTDIR=%{buildroot} PREFIX=%{_prefix} LIBDIR=%{_libdir} MANDIR=%{_mandir}
mkdir -p %{buildroot}%{private}/pkgconfig %{buildroot}%{private_headers} %{buildroot}%{_sysconfdir}/ld.so.conf.d
# No file has the path of one in corosync's packages.
mv %{buildroot}%{_includedir}/corosync %{buildroot}%{private_headers}
mv %{buildroot}%{_libdir}/pkgconfig/corosync.pc %{buildroot}%{private}/pkgconfig
for name in libvotequorum libquorum libcmap libcfg libcpg libcorosync_common; do
    mv %{buildroot}%{_libdir}/$name.* %{buildroot}%{private}
    mv %{buildroot}%{_libdir}/pkgconfig/$name.pc %{buildroot}%{private}/pkgconfig
done
sed -i 's|^libdir=.*|libdir=%{private}|; s|^includedir=.*|includedir=%{private_headers}|' %{buildroot}%{private}/pkgconfig/*.pc
for page in 'votequorum_*' 'quorum_*' 'cmap_*' 'corosync_cfg_*' 'cpg_*' cs_strerror.3 hdb_error_to_cs.3 qb_to_cs_error.3; do
    rm %{buildroot}%{_mandir}/man3/$page
done
echo %{private} > %{buildroot}%{_sysconfdir}/ld.so.conf.d/00-quorate-%{_arch}.conf

%post corosynclib -p /sbin/ldconfig
%postun corosynclib -p /sbin/ldconfig
%post -n ncssdk -p /sbin/ldconfig
%postun -n ncssdk -p /sbin/ldconfig
%post -p /sbin/ldconfig
%postun -p /sbin/ldconfig

%files
%license LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES
%{_bindir}/quorate
%{_prefix}/lib/quorate
%{_includedir}/quorate.h
%{_libdir}/libquorate.so*
%{_libdir}/pkgconfig/quorate.pc
%{_prefix}/share/bash-completion/completions/quorate
%{_prefix}/share/fish/vendor_completions.d/quorate.fish
%{_prefix}/share/zsh/site-functions/_quorate
%{_mandir}/man1/quorate.1*
%{_mandir}/man3/libquorate_overview.3*
%{_mandir}/man3/quorate_*
%{_mandir}/man5/quorate-scenario.5*

%files corosynclib
%license LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES
%dir %{private}
%{private}/*.so.*
%{_sysconfdir}/ld.so.conf.d/00-quorate-%{_arch}.conf

%files corosynclib-devel
%{private_headers}
%{private}/*.a
%{private}/*.so
%{private}/pkgconfig

%files -n ncssdk
%license LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES
%{_libdir}/libncssdk.so.*
%{_bindir}/ncs_lock
%{_prefix}/share/ncssdk
%{_mandir}/man1/ncs_lock.1*

%files -n ncssdk-devel
%{_includedir}/ncssdk.h
%{_libdir}/libncssdk.a
%{_libdir}/libncssdk.so
%{_libdir}/pkgconfig/ncssdk.pc
%{_mandir}/man3/NCS_*
%{_mandir}/man3/ncs*
