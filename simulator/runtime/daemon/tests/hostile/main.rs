//! Hostile clients of the simulated daemon must not affect other clients. `crates/ipc/tests`
//! attacks the IPC layer; these tests attack the services.

mod concurrent_attacks;
mod fixture;
mod killed_clients;
mod malformed_requests;
mod resource_limits;
