//! Compares our libvotequorum with the original on private corosync clusters.

mod bindings;
mod callbacks;
mod calls;
mod compare;
mod daemon;
mod model;
mod page_size;
