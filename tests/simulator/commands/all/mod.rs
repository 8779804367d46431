//! What every subcommand must handle.

mod confinement;
mod environment;
mod escapes;
mod files;
mod help;
mod leftovers;
mod manual;
mod older_daemons;
mod outputs;
