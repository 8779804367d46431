//! The checks that corosync makes besides those of its parser, its logging and totem: of the state
//! directory, the process priority, the quorum provider and the window size.
//!
//! `corosync -t` makes only the first of these checks. A file can therefore pass that test, and the
//! daemon still does not start with it.

use std::path::Path;

use quorate_engine::{Compat, ConfigError, Engine, NodeId};

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::Keys;
use crate::machine::{Machine, strerror};
use crate::quorum_config::quorum_config;
use crate::totem::Totem;

/// The most messages that corosync keeps for retransmission (`QUEUE_RTR_ITEMS_SIZE_MAX` in
/// `totemsrp.c`). `window_size` and `max_messages` together must not exceed this number.
const RETRANSMITS_MAX: i32 = 16384;

/// Checks that the directory in `system.state_dir` exists. The default directory is not checked,
/// because corosync's package creates it.
pub(super) fn check_state_dir(keys: &Keys, machine: &Machine) -> Result<(), Rejection> {
    let Some(directory) = keys.str("system.state_dir") else {
        return Ok(());
    };
    machine
        .check_directory(Path::new(directory))
        .map_err(|error| {
            let values = [directory.to_owned(), strerror(error)];
            Rejection::new(Problem::StateDir, values).at("system.state_dir")
        })
}

/// Makes the checks that `corosync -t` omits: of `system.priority`, the quorum provider with its
/// options, and `totem.window_size`. Appends the errors to `rejections`.
pub(super) fn check_daemon(keys: &Keys, totem: &Totem, rejections: &mut Vec<Rejection>) {
    let was_valid = rejections.is_empty();
    let mut fail = |problem, key: &str, values: &[String]| {
        rejections.push(Rejection::new(problem, values.iter().cloned()).at(key));
    };
    let text = |key| keys.get(key).map(ToString::to_string);
    if let Some(priority) = text("system.priority") {
        let number = crate::key_types::strtoll(priority.as_bytes());
        let valid = number.is_some_and(|number| i32::try_from(number).is_ok());
        if !valid && !matches!(&priority[..], "max" | "min" | "") {
            fail(Problem::Priority, "system.priority", &[priority]);
        }
    }
    match text("quorum.provider").as_deref() {
        None | Some("corosync_ykd") => {}
        Some("corosync_votequorum") => {
            let local = NodeId(keys.u32("nodelist.node.0.nodeid").unwrap_or(0));
            let mut config = quorum_config(keys);
            // votequorum reports one error at a time. Correct each error in a copy of the
            // configuration to find the next error.
            while let Err(refused) = Engine::start(local, config.clone(), Compat::default()) {
                let error = refused.error;
                // An earlier error in the node list can cause these errors, so omit them after any
                // error.
                let consequences = [ConfigError::NoExpectedVotes, ConfigError::NodeIdZero];
                if was_valid || !consequences.contains(&error) {
                    fail(Problem::Quorum(error), error.key(), &[]);
                }
                if !config.correct(error) {
                    break;
                }
            }
        }
        Some(other) => fail(Problem::Provider, "quorum.provider", &[other.to_owned()]),
    }
    let window = totem.parameters.get("window_size");
    let messages = totem.parameters.get("max_messages").min(window);
    // corosync calculates with 32 bits, so very high values wrap around and pass.
    if RETRANSMITS_MAX.wrapping_sub_unsigned(window.wrapping_add(messages)) < 0 {
        let values = [window, messages].map(|number| number.to_string());
        fail(Problem::Window, "totem.window_size", &values);
    }
}
