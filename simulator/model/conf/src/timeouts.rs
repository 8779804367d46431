//! totem's parameters: their defaults, and those that follow from others (`totemconfig.c` of
//! corosync 3.1.7).

use std::time::Duration;

use crate::keys::{Keys, Value};

/// The lowest timeout in milliseconds.
pub(super) const MIN_TIMEOUT: u32 = 30;
/// The lowest `totem.hold` in milliseconds.
pub(super) const MIN_HOLD: u32 = 14;

/// The value of a parameter that is unset.
#[derive(Clone, Copy, Debug)]
enum Default {
    /// This one. 0 is the same as unset.
    Fixed(u32),
    /// 0.
    Zero,
    /// This one; 0 is a value.
    OrZero(u32),
    /// The token timeout divided by the number of retransmits.
    TokenRetransmit,
    /// 80 % of `token_retransmit`, less a tick of the clock.
    Hold,
    /// 1.2 times the token timeout.
    Consensus,
}

/// The parameters in the order in which corosync reads them.
const PARAMETERS: [(&str, Default); 20] = [
    ("token_retransmits_before_loss_const", Default::Fixed(4)),
    ("token", Default::Fixed(3000)),
    ("token_warning", Default::OrZero(75)),
    ("max_network_delay", Default::Fixed(50)),
    ("window_size", Default::Fixed(50)),
    ("max_messages", Default::Fixed(17)),
    ("miss_count_const", Default::Fixed(5)),
    ("knet_pmtud_interval", Default::Fixed(30)),
    ("knet_mtu", Default::Zero),
    ("token_retransmit", Default::TokenRetransmit),
    ("hold", Default::Hold),
    ("join", Default::Fixed(50)),
    ("consensus", Default::Consensus),
    ("merge", Default::Fixed(200)),
    ("downcheck", Default::Fixed(1000)),
    ("fail_recv_const", Default::Fixed(2500)),
    ("seqno_unchanged_const", Default::Fixed(30)),
    ("send_join", Default::Zero),
    ("heartbeat_failures_allowed", Default::Zero),
    ("knet_compression_threshold", Default::Zero),
];

/// The default of `totem.token_coefficient`: milliseconds for each node beyond two.
const TOKEN_COEFFICIENT: u32 = 650;

/// totem's parameters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Parameters {
    /// In the order of [`PARAMETERS`].
    values: [u32; PARAMETERS.len()],
    others: [(&'static str, Value); 4],
}

impl std::default::Default for Parameters {
    fn default() -> Self {
        Self::read(&Keys::default(), 0)
    }
}

impl Parameters {
    /// Reads the parameters of a cluster with this number of nodes on link 0.
    pub(super) fn read(keys: &Keys, nodes: usize) -> Self {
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
        for (index, (name, default)) in PARAMETERS.into_iter().enumerate() {
            let set = keys.u32(&format!("totem.{name}"));
            let get = |name| f64::from(parameters.get(name));
            let value = match default {
                Default::OrZero(default) => set.unwrap_or(default),
                _ => set
                    .filter(|&value| value != 0)
                    .unwrap_or_else(|| match default {
                        Default::Fixed(value) | Default::OrZero(value) => value,
                        Default::Zero => 0,
                        Default::TokenRetransmit => {
                            let times = get("token_retransmits_before_loss_const");
                            truncate(get("token") / (times + 0.2))
                        }
                        Default::Hold => truncate(get("token_retransmit") * 0.8 - 10.0),
                        Default::Consensus => truncate(f64::from((1.2 * get("token")) as f32)),
                    }),
            };
            parameters.values[index] = value;
            if name == "token" {
                let coefficient = keys.u32("totem.token_coefficient");
                let more = u32::try_from(nodes.saturating_sub(2)).unwrap_or(u32::MAX);
                let more = more.wrapping_mul(coefficient.unwrap_or(TOKEN_COEFFICIENT));
                parameters.values[index] = value.wrapping_add(more);
            }
        }
        parameters
    }

    /// The value of `totem.NAME`.
    pub(super) fn get(&self, name: &str) -> u32 {
        let index = PARAMETERS.iter().position(|(other, _)| *other == name);
        index.map_or(0, |index| self.values[index])
    }

    /// Says in a sentence how the token timeout follows from the keys and the number of nodes.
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

    /// `runtime.config.totem.*`.
    pub(super) fn runtime_keys(&self) -> Vec<(String, Value)> {
        let numbers = PARAMETERS.iter().zip(self.values);
        let numbers = numbers.map(|((name, _), value)| (*name, Value::U32(value)));
        let all = numbers.chain(self.others.iter().cloned());
        all.map(|(name, value)| (format!("runtime.config.totem.{name}"), value))
            .collect()
    }
}

/// Converts a number as C does on x86: one that is out of range becomes the lowest.
fn truncate(number: f64) -> u32 {
    let range = f64::from(i32::MIN)..=f64::from(i32::MAX);
    let number = if range.contains(&number) {
        number as i32
    } else {
        i32::MIN
    };
    number as u32
}

/// totem's timeouts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// Token timeout: `totem.token` (3000 ms), plus `totem.token_coefficient` (650 ms) for each
    /// node beyond two.
    pub token: Duration,
    /// Consensus timeout: `totem.consensus`, or 1.2 times the token timeout.
    pub consensus: Duration,
    /// Merge detection interval: `totem.merge` (200 ms).
    pub merge: Duration,
    /// Join timeout: `totem.join` (50 ms).
    pub join: Duration,
    /// How long the token of an idle ring waits: `totem.hold`.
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
