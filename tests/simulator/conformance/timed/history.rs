//! A cluster and its outages, which last about as long as one of its timeouts.

use std::fmt::{self, Write as _};
use std::time::Duration;

use indoc::{formatdoc, indoc};
use quorate_random::Rng;
use quorate_scenario::KNET_BACKOFF;

/// `quorum.device.timeout`. The heartbeat is four fifths of it.
const DEVICE_TIMEOUT: u64 = 5_000;

#[derive(Clone, Debug)]
pub(super) struct History {
    transport: String,
    links: usize,
    /// The algorithm of the quorum device, or `none`. There are two nodes with a device, and three without.
    device: String,
    /// `totem.token`. Like all times here, it is in milliseconds.
    token: u64,
    /// The time since the step before, and the operation. Every second one ends an outage.
    steps: Vec<(u64, String)>,
}

impl History {
    pub(super) fn random(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let transport = rng.pick(&["knet", "knet", "udpu"]);
        let mut history = Self {
            transport: transport.to_owned(),
            links: if transport == "knet" {
                rng.pick(&[1, 1, 2])
            } else {
                1
            },
            device: rng
                .pick(&["none", "none", "none", "ffsplit", "ffsplit", "lms"])
                .to_owned(),
            token: rng.pick(&[1_000, 1_000, 3_000]),
            steps: Vec::new(),
        };
        for _ in 0..rng.pick(&[1, 1, 2]) {
            let gap = if history.steps.is_empty() {
                0
            } else {
                history
                    .recovery()
                    .max(KNET_BACKOFF.as_millis() as u64 + 1_000)
            };
            let [begin, end] = history.outage(&mut rng);
            let duration = rng.pick(&history.timeouts()) * (70 + rng.below(60u64)) / 100;
            history.steps.extend([(gap, begin), (duration, end)]);
        }
        history
    }

    /// The operations that begin and end an outage.
    fn outage(&self, rng: &mut Rng) -> [String; 2] {
        let node = 1 + rng.below(self.nodes());
        let of_node = |begin: &str, end: &str| [begin, end].map(|key| format!("{key} = {node}"));
        let cut = |side: &str| {
            [
                format!("partition = [[{node}{side}]]"),
                "heal = true".to_owned(),
            ]
        };
        let mut outages = vec![
            cut(""),
            cut(""),
            of_node("pause", "resume"),
            of_node("kill", "up"),
            of_node("power_off", "power_on"),
        ];
        if self.links > 1 {
            let link = rng.below(2u64);
            let keys = ["link_down", "link_up"];
            outages.push(keys.map(|key| format!("{key} = {{ node = {node}, link = {link} }}")));
        }
        if self.has_device() {
            outages.extend([
                cut(", 'qnetd'"),
                ["qnetd_down", "qnetd_up"].map(|key| format!("{key} = true")),
                [true, false].map(|is| format!("qdevice = {{ node = {node}, hang = {is} }}")),
            ]);
        }
        outages.swap_remove(rng.below(outages.len()))
    }

    fn has_device(&self) -> bool {
        self.device != "none"
    }

    fn nodes(&self) -> u64 {
        if self.has_device() { 2 } else { 3 }
    }

    /// With `token_coefficient` for the third node.
    fn token_timeout(&self) -> u64 {
        self.token + (self.nodes() - 2) * 650
    }

    /// Those of knet's pings, of the token, of a node with and without the time that links take to come up, and of the device.
    fn timeouts(&self) -> Vec<u64> {
        let mut timeouts =
            Vec::from([5, 10, 15, 22].map(|tenths| self.token_timeout() * tenths / 10));
        if self.has_device() {
            timeouts.extend([10, 12, 16].map(|tenths| DEVICE_TIMEOUT * tenths / 10));
        }
        timeouts
    }

    /// A time after which an outage has no more effects.
    fn recovery(&self) -> u64 {
        self.token_timeout() * 3
            + if self.has_device() {
                2 * DEVICE_TIMEOUT
            } else {
                2_000
            }
    }

    /// By how much the times of two runs may differ. lms takes up to a second to vote, which the simulation does not.
    pub(super) fn tolerance(&self) -> u64 {
        500 + self.token_timeout() / 8 + if self.device == "lms" { 1_000 } else { 0 }
    }

    /// With shorter outages, as it is, and with longer ones.
    pub(super) fn variants(&self) -> [Self; 3] {
        // Whether a device is given up depends on the phase of its heartbeat.
        let by = self.token_timeout() * 2 / 5
            + if self.has_device() {
                DEVICE_TIMEOUT * 4 / 5
            } else {
                0
            };
        [0, 1, 2].map(|times| {
            let mut variant = self.clone();
            for (duration, _) in variant.steps.iter_mut().skip(1).step_by(2) {
                *duration = (*duration + by * times).saturating_sub(by).max(100);
            }
            variant
        })
    }

    /// With the cuts extended that end shortly before the token timeout, if there are any.
    ///
    /// An idle ring retransmits a lost token for the last time a tenth of that timeout before it expires, whereas the model
    /// passes the token on as soon as a cut ends. With knet, the time that links take to come up matters more.
    pub(super) fn with_wait_for_retransmission(&self) -> Option<Self> {
        let timeout = self.token_timeout();
        let mut longer = self.clone();
        for (duration, operation) in &mut longer.steps {
            if operation.starts_with("heal") && (timeout * 2 / 3..timeout).contains(duration) {
                *duration += timeout / 10;
            }
        }
        (self.transport == "udpu" && longer.steps != self.steps).then_some(longer)
    }

    /// The nodes that it starts, and when.
    pub(super) fn starts(&self) -> Vec<(&str, u64)> {
        let (mut starts, mut at) = (Vec::new(), 0);
        for (after, operation) in &self.steps {
            at += after;
            if let Some(("up" | "power_on", node)) = operation.split_once(" = ") {
                starts.push((node, at));
            }
        }
        starts
    }

    /// Its steps begin at `start`, and stand between two checks.
    pub(super) fn scenario(&self, start: Duration) -> String {
        let mut text = formatdoc! {"
            settle = '100ms'
            [cluster]
            config = 'c'
            [files]
            c = '''
            {}'''
        ", self.config()};
        text += indoc! {"
            [expect]
            violations = 'any'
            allow = ['lost-connection', 'unread-events']
        "};
        for name in ["events", "calls"] {
            writeln!(
                text,
                "[[program]]\nname = '{name}'\ncommand = ['./probe', '{name}']"
            )
            .expect("a string grows");
        }
        let [first, last] = [start.as_millis() as u64, self.recovery()]
            .map(|after| (after, "check = 'true'".to_owned()));
        for (after, operation) in [&first].into_iter().chain(&self.steps).chain([&last]) {
            writeln!(text, "[[step]]\nafter = '{after}ms'\n{operation}").expect("a string grows");
        }
        text
    }

    fn config(&self) -> String {
        let Self {
            transport,
            token,
            device,
            ..
        } = self;
        let mut text = format!(
            "totem {{\nversion: 2\ncluster_name: timed\ntransport: {transport}\ntoken: {token}\n}}\n"
        );
        text += "quorum {\nprovider: corosync_votequorum\n";
        if self.has_device() {
            let votes = if device == "ffsplit" {
                "votes: 1\n"
            } else {
                ""
            };
            let times = format!(
                "timeout: {DEVICE_TIMEOUT}\nsync_timeout: {}\n",
                3 * DEVICE_TIMEOUT
            );
            text += &format!(
                "device {{\nmodel: net\n{votes}{times}net {{\nhost: 10.0.0.99\nalgorithm: {device}\n}}\n}}\n"
            );
        }
        text += "}\nnodelist {\n";
        for node in 1..=self.nodes() {
            let addresses =
                (0..self.links).map(|link| format!("ring{link}_addr: 10.0.{link}.{node}\n"));
            text += &format!(
                "node {{\nnodeid: {node}\nname: n{node}\n{}}}\n",
                String::from_iter(addresses)
            );
        }
        text + "}\n"
    }

    /// Reads what [`Display`](fmt::Display) writes.
    pub(super) fn parse(text: &str) -> Self {
        let mut lines = text.lines();
        let words = Vec::from_iter(lines.next().expect("a line").split([' ', '=']));
        let step = |line: &str| {
            let (after, operation) = line.split_once(' ').expect("a step");
            (after.parse().expect("a time"), operation.to_owned())
        };
        Self {
            transport: words[0].to_owned(),
            links: words[2].parse().expect("a number"),
            device: words[4].to_owned(),
            token: words[6].parse().expect("a time"),
            steps: lines.map(step).collect(),
        }
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            transport,
            links,
            device,
            token,
            steps,
        } = self;
        writeln!(f, "{transport} links={links} device={device} token={token}")?;
        steps
            .iter()
            .try_for_each(|(after, operation)| writeln!(f, "{after} {operation}"))
    }
}
