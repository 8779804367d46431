//! Detects what the simulator cannot do for a program, and keeps the program away from the host
//! machine and from live nodes. The cluster turns the resulting
//! [reports](quorate_preload_protocol::reports) into warnings.
//!
//! * `host_guard` refuses calls that would set the host's clock or reset the host.
//! * `network` refuses the addresses in corosync.conf, which `addresses` looks up, and reports the
//!   program's traffic on the machine's network, which simulated faults do not affect.
//! * `host_names` resolves the nodes' names to local addresses, and watches the other lookups.
//! * `crashes` and `exits` report failures of processes whose exit status Quorate does not get.
//! * `refusals` reports calls to corosync that fail without reaching a daemon.
//! * `polling` makes a loop of such calls take virtual time.
//! * `report` writes the reports, through `cluster_file`, which opens the cluster's shared files.

pub(crate) mod addresses;
pub(crate) mod cluster_file;
pub(crate) mod crashes;
pub(crate) mod exits;
pub(crate) mod host_guard;
pub(crate) mod host_names;
pub(crate) mod network;
pub(crate) mod polling;
pub(crate) mod refusals;
pub(crate) mod report;
