//! Computes the effective timeouts and other parameters of totem (`totemconfig.c` of corosync
//! 3.1.7).
//!
//! Some defaults follow from other parameters, and the token timeout grows with the cluster. For
//! five nodes and a file that sets nothing:
//!
//! ```text
//! token            = 3000 + (5 - 2) * 650  = 4950 ms
//! token_retransmit = 4950 / (4 + 0.2)      = 1178 ms
//! hold             = 1178 * 0.8 - 10       =  932 ms
//! consensus        = 4950 * 1.2            = 5940 ms
//! ```

use std::time::Duration;

use crate::keys::{Keys, Value};

/// The lowest value in milliseconds that corosync accepts for `totem.token` and most other
/// timeouts.
pub(super) const MIN_TIMEOUT: u32 = 30;
/// The lowest value in milliseconds that corosync accepts for `totem.hold`.
pub(super) const MIN_HOLD: u32 = 14;

/// The rule for the default of a totem parameter. A parameter that is set to 0 also gets its
/// default, except with `ZeroAllowed`.
#[derive(Clone, Copy, Debug)]
enum Fallback {
    Fixed(u32),
    ZeroAllowed(u32),
    /// The default of `token_retransmit`: `token / (token_retransmits_before_loss_const + 0.2)`.
    TokenRetransmit,
    /// The default of `hold`: 80 % of `token_retransmit`, minus a clock tick of 10 ms.
    Hold,
    /// The default of `consensus`: 1.2 times the token timeout.
    Consensus,
}

/// The numeric keys of the section `totem` with their defaults, in the order in which corosync
/// reads them. A default can depend only on parameters earlier in this list.
const PARAMETERS: [(&str, Fallback); 20] = [
    ("token_retransmits_before_loss_const", Fallback::Fixed(4)),
    ("token", Fallback::Fixed(3000)),
    ("token_warning", Fallback::ZeroAllowed(75)),
    ("max_network_delay", Fallback::Fixed(50)),
    ("window_size", Fallback::Fixed(50)),
    ("max_messages", Fallback::Fixed(17)),
    ("miss_count_const", Fallback::Fixed(5)),
    ("knet_pmtud_interval", Fallback::Fixed(30)),
    ("knet_mtu", Fallback::Fixed(0)),
    ("token_retransmit", Fallback::TokenRetransmit),
    ("hold", Fallback::Hold),
    ("join", Fallback::Fixed(50)),
    ("consensus", Fallback::Consensus),
    ("merge", Fallback::Fixed(200)),
    ("downcheck", Fallback::Fixed(1000)),
    ("fail_recv_const", Fallback::Fixed(2500)),
    ("seqno_unchanged_const", Fallback::Fixed(30)),
    ("send_join", Fallback::Fixed(0)),
    ("heartbeat_failures_allowed", Fallback::Fixed(0)),
    ("knet_compression_threshold", Fallback::Fixed(0)),
];

/// The default of `totem.token_coefficient`: the milliseconds that each node beyond two adds to the
/// token timeout.
const TOKEN_COEFFICIENT: u32 = 650;

/// The effective values of the tunable keys of the section `totem`, with defaults filled in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Parameters {
    /// The value of each entry of [`PARAMETERS`], at the entry's index.
    values: [u32; PARAMETERS.len()],
    /// Two yes/no switches, and the level and model of compression. They are kept only to be
    /// published below `runtime.config.totem`.
    others: [(&'static str, Value); 4],
}

impl Default for Parameters {
    fn default() -> Self {
        Self::read(&Keys::default(), 0)
    }
}

impl Parameters {
    /// Reads totem's parameters from cmap keys. `nodes` is the number of nodes on link 0, with
    /// which the token timeout grows.
    pub(super) fn read(keys: &Keys, nodes: usize) -> Self {
        // First read the parameters that are not in `PARAMETERS`. A yes/no switch becomes 1 or 0.
        let flag = |name: &str, default| {
            let value = match keys.str(&format!("totem.{name}")) {
                Some("yes") => 1,
                Some("no") => 0,
                _ => default,
            };
            Value::U32(value)
        };
        let level = match keys.get("totem.knet_compression_level") {
            Some(Value::I32(level)) => *level,
            _ => 0,
        };
        let model = keys.str("totem.knet_compression_model").unwrap_or("none");
        let mut parameters = Parameters {
            values: [0; PARAMETERS.len()],
            others: [
                ("block_unlisted_ips", flag("block_unlisted_ips", 1)),
                (
                    "cancel_token_hold_on_retransmit",
                    flag("cancel_token_hold_on_retransmit", 0),
                ),
                ("knet_compression_level", Value::I32(level)),
                ("knet_compression_model", Value::from(model)),
            ],
        };
        // Fill in the numbers in the table's order, because a default can depend on earlier ones.
        for (index, (name, default)) in PARAMETERS.into_iter().enumerate() {
            let set = keys.u32(&format!("totem.{name}"));
            let get = |name| f64::from(parameters.get(name));
            let value = match (set, default) {
                (Some(0), Fallback::ZeroAllowed(_)) => 0,
                (Some(value @ 1..), _) => value,
                (_, Fallback::Fixed(value) | Fallback::ZeroAllowed(value)) => value,
                (_, Fallback::TokenRetransmit) => {
                    let times = get("token_retransmits_before_loss_const");
                    truncate(get("token") / (times + 0.2))
                }
                (_, Fallback::Hold) => truncate(get("token_retransmit") * 0.8 - 10.0),
                // corosync rounds the product to a C `float` before it truncates it.
                (_, Fallback::Consensus) => truncate(f64::from((1.2 * get("token")) as f32)),
            };
            parameters.values[index] = value;
            // The defaults that follow are derived from the token timeout including this addition.
            if name == "token" {
                let coefficient = keys.u32("totem.token_coefficient");
                let more = u32::try_from(nodes.saturating_sub(2)).unwrap_or(u32::MAX);
                let more = more.wrapping_mul(coefficient.unwrap_or(TOKEN_COEFFICIENT));
                parameters.values[index] = value.wrapping_add(more);
            }
        }
        parameters
    }

    /// Returns the effective value of `totem.NAME`, or 0 if [`PARAMETERS`] does not list the name.
    pub(super) fn get(&self, name: &str) -> u32 {
        let index = PARAMETERS.iter().position(|(other, _)| *other == name);
        index.map_or(0, |index| self.values[index])
    }

    /// Returns a sentence for users that says how the token timeout follows from the keys and the
    /// number of nodes. `origin` names the source of the base timeout, for example "the default of
    /// token".
    pub(super) fn explain_token(&self, keys: &Keys, origin: &str) -> String {
        let token = self.get("token");
        let base = Self::read(keys, 0).get("token");
        let coefficient = keys
            .u32("totem.token_coefficient")
            .unwrap_or(TOKEN_COEFFICIENT);
        let addition = match token.wrapping_sub(base).checked_div(coefficient) {
            None => "and token_coefficient is 0".to_owned(),
            Some(0) => "and token_coefficient only counts from the third node".to_owned(),
            Some(nodes) => format!(
                "plus {nodes} x {coefficient} ms from token_coefficient for the nodes beyond two"
            ),
        };
        format!("the token timeout is {token} ms: {base} ms from {origin}, {addition}")
    }

    /// Returns the parameters as the cmap keys `runtime.config.totem.*`, in which corosync
    /// publishes them.
    pub(super) fn runtime_keys(&self) -> Vec<(String, Value)> {
        let numbers = PARAMETERS.iter().zip(self.values);
        let numbers = numbers.map(|((name, _), value)| (*name, Value::U32(value)));
        let all = numbers.chain(self.others.iter().cloned());
        all.map(|(name, value)| (format!("runtime.config.totem.{name}"), value))
            .collect()
    }
}

/// Converts a floating-point number as C's cast to `int` does on x86, where a number that is out of
/// range becomes `i32::MIN`. Returns the resulting bits as an unsigned number.
fn truncate(number: f64) -> u32 {
    let range = f64::from(i32::MIN)..=f64::from(i32::MAX);
    let number = if range.contains(&number) {
        number as i32
    } else {
        i32::MIN
    };
    number as u32
}

/// The effective timeouts of totem.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// How long a node waits for the token before it declares a failure: `totem.token` (3000 ms by
    /// default), plus `totem.token_coefficient` (650 ms) for each node beyond two.
    pub token: Duration,
    /// How long the nodes wait to agree on a new membership: `totem.consensus`, by default 1.2
    /// times the token timeout.
    pub consensus: Duration,
    /// The interval at which a ring looks for other partitions to merge with: `totem.merge`, by
    /// default 200 ms.
    pub merge: Duration,
    /// How long a node waits for join messages while a membership forms: `totem.join`, by default
    /// 50 ms.
    pub join: Duration,
    /// How long the token is held before it is passed on while the ring has no messages:
    /// `totem.hold`.
    pub hold: Duration,
}

impl Timing {
    pub(super) fn of(parameters: &Parameters) -> Self {
        let timeout = |name| Duration::from_millis(parameters.get(name).into());
        Timing {
            token: timeout("token"),
            consensus: timeout("consensus"),
            merge: timeout("merge"),
            join: timeout("join"),
            hold: timeout("hold"),
        }
    }
}
