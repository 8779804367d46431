//! The functions and events of corosync's C API, by which scenarios name calls and callbacks.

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

/// All services that clients connect to.
pub const SERVICES: [Service; 5] = [
    Service::VoteQuorum,
    Service::Quorum,
    Service::Cmap,
    Service::Cfg,
    Service::Cpg,
];

/// The C API of a service.
pub(crate) const fn api(service: Service) -> &'static Api {
    match service {
        Service::VoteQuorum => &votequorum::API,
        Service::Quorum => &quorum::API,
        Service::Cmap => &cmap::API,
        Service::Cfg => &cfg::API,
        Service::Cpg => &cpg::API,
    }
}
