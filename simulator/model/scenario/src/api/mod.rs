//! Describes corosync's C API, so that scenarios can name calls and callbacks.
//!
//! A user thinks in C functions such as `cpg_join`, but the simulated daemon sees only request ids
//! and encoded events. For each service, a table in this module translates between the two.

mod cfg;
mod cmap;
mod cpg;
mod quorum;
mod table;
mod votequorum;

use quorate_ipc::Service;

pub(crate) use cpg::MCAST;
use table::Api;
pub use table::Argument;

pub const SERVICES: [Service; 5] = [
    Service::VoteQuorum,
    Service::Quorum,
    Service::Cmap,
    Service::Cfg,
    Service::Cpg,
];

/// Returns the table of a service's functions and callbacks.
pub(crate) const fn api(service: Service) -> &'static Api {
    match service {
        Service::VoteQuorum => &votequorum::API,
        Service::Quorum => &quorum::API,
        Service::Cmap => &cmap::API,
        Service::Cfg => &cfg::API,
        Service::Cpg => &cpg::API,
    }
}
