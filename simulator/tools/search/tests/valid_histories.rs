//! Whatever a valid scenario contains, each history that a search generates from it is valid too.

use std::collections::{BTreeMap, BTreeSet};

use quorate_random::Rng;
use quorate_scenario::{Coverage, Scenario};
use quorate_search::histories::{BaseScenario, Generator, StepKind};
use quorate_testkit::random::rounds;

/// A step for each operation, and for each way to time or examine one. `N` stands for a node.
/// `lose_writes` is among the keys instead.
const STEPS: [&str; 43] = [
    "up = N",
    "kill = N",
    "leave = N",
    "restart = N",
    "power_off = N",
    "power_on = N",
    "pause = N",
    "resume = N",
    "partition = [[1], [2, 3]]",
    "cut = { from = 3, to = [1, 2] }",
    "packet_loss = { node = N, percent = 10 }",
    "heal = true",
    "link_down = { node = N, link = 0 }",
    "link_down = { node = N, link = 1 }",
    "link_up = { node = N, link = 1 }",
    "set_votes = { node = N, votes = 3 }",
    "set_expected = { node = N, votes = 5 }",
    "qdevice = { node = N, vote = true }",
    "qdevice = { node = N, stop = true }",
    "qnetd_down = true",
    "qnetd_up = true",
    "heuristics = { node = N, pass = false }",
    "own_config = { node = N, file = 'smaller.conf' }",
    "own_config = { node = N, file = 'larger.conf' }",
    "reload = 'smaller.conf'",
    "reload = 'larger.conf'",
    "reload = 'device.conf'",
    "up = 4",
    "set_key = { node = N, key = 'runtime.test', value = 1 }",
    "ring_seq = { node = N, seq = 96 }",
    "signal = { node = N, signal = 'KILL' }",
    "signal = { node = N, signal = 'STOP' }",
    "start_program = { node = N }",
    "flow_control = { node = N, for = '1s' }",
    "disk_error = { node = N, error = 'ENOSPC', for = '5s' }",
    "clock_step = { node = N, by = '-30s' }",
    "fault_on = 'busy'",
    "fault_off = 'busy'",
    "at = '1h', heal = true",
    "after = '1s', kill = N",
    "on_call = { function = 'cpg_join', node = N }, restart = N",
    "expect = { node = N, quorate = true }",
    "connected = N",
];

/// A scenario gets one line of each list.
const KEYS: [&[&str]; 6] = [
    &[
        "cluster.nodes = 3",
        "cluster = { config = 'plain.conf', other_machine = true }",
        "cluster = { config = 'device.conf', other_machine = true }",
    ],
    &[
        "main.command = 'a'",
        "program = [{ command = 'a' }]",
        "program = [{ command = 'a', nodes = [1], restart_after = '1s' }, { command = 'b' }]",
    ],
    &[
        "",
        "fault = []",
        "fault = [{ name = 'busy', on = false, service = 'cpg', error = 'CS_ERR_TRY_AGAIN' }]",
        "fault = [{ name = 'cpg_initialize', on = false, function = 'cpg_initialize', error = 'CS_ERR_ACCESS' }]",
    ],
    &[
        "",
        "setup = []",
        "setup = [{ kill = 3 }]",
        "before = [{ power_off = 2 }]",
    ],
    &[
        "",
        "expect = {}",
        "expect.allow = []",
        "expect.violations = 1",
        "lose_writes = true",
    ],
    &[
        "",
        "stalls = true",
        "invariant = []",
        "eventually = 'true'",
        "progress = 'true'",
    ],
];

fn corosync_conf(name: &str) -> Result<Vec<u8>, String> {
    let (nodes, device) = match name {
        "smaller.conf" => (2, ""),
        "larger.conf" => (4, ""),
        "device.conf" => (
            3,
            "device {\nmodel: net\nnet {\nhost: 192.0.2.99\nalgorithm: lms\n}\nheuristics {\nmode: on\nexec_a: /bin/true\n}\n}\n",
        ),
        _ => (3, ""),
    };
    let nodes = String::from_iter((1..=nodes).map(|id| {
        format!("node {{\nnodeid: {id}\nname: n{id}\nring0_addr: 192.0.2.{id}\nring1_addr: 198.51.100.{id}\n}}\n")
    }));
    Ok(format!(
        "totem {{\nversion: 2\ncluster_name: c\n}}\nnodelist {{\n{nodes}}}\n\
         quorum {{\nprovider: corosync_votequorum\n{device}}}\n"
    )
    .into())
}

/// Draws keys, and then steps, of which it keeps those that leave the scenario valid.
fn draw_scenario(rng: &mut Rng, used: &mut BTreeSet<&'static str>) -> String {
    let keys = KEYS.map(|lines| rng.pick(lines)).join("\n");
    let text = |steps: &[String]| format!("{keys}\nstep = [{}]\n", steps.join(", "));
    let mut steps = Vec::new();
    for _ in 0..rng.below(12_u32) {
        let step = rng.pick(&STEPS);
        let node = rng.pick(&["= 1", "= 2", "= 3"]);
        steps.push(format!("{{ {} }}", step.replace("= N", node)));
        match Scenario::parse("base.toml", &text(&steps), &corosync_conf) {
            Ok(_) => _ = used.insert(step),
            Err(_) => _ = steps.pop(),
        }
    }
    text(&steps)
}

#[test]
fn histories_of_valid_scenarios_are_valid() {
    let mut coverage = Coverage::default();
    coverage.calls.add("cpg_initialize", 3);
    coverage.calls.add("cpg_mcast_joined", 30);
    let mut used = BTreeSet::new();
    let mut invalid = BTreeMap::new();
    for seed in 0..rounds(3000) as u64 {
        let text = draw_scenario(&mut Rng::new(seed), &mut used);
        let base = BaseScenario::parse("base.toml", &text, &corosync_conf)
            .unwrap_or_else(|error| panic!("{text}\n{}", error.render()));
        let mut kinds = StepKind::ALL.to_vec();
        kinds.retain(|kind| kind.obstacle(base.scenario()).is_none());
        let base = if seed % 2 == 0 {
            base.with_safe_votes()
        } else {
            base
        };
        let mut generator = Generator::new(base, &kinds, 12);
        generator.learn(&coverage);
        for history in (0..3).map(|run| generator.history(3 * seed + run).to_toml()) {
            if let Err(error) = Scenario::parse("history.toml", &history, &corosync_conf) {
                let example = format!("seed {seed}:\n{text}{}\n\n", error.render());
                invalid.entry(error.reason()).or_insert(example);
            }
        }
    }
    assert!(
        invalid.is_empty(),
        "{}",
        String::from_iter(invalid.into_values())
    );
    let unused = Vec::from_iter(STEPS.iter().filter(|step| !used.contains(*step)));
    assert!(unused.is_empty(), "no scenario had {unused:?}");
}

/// A `[[fault]]` can name only the nodes of the first corosync.conf.
#[test]
fn late_reader_spares_node_that_scenario_adds() {
    let text = "cluster = { config = 'plain.conf', other_machine = true }
                main.command = 'a'
                step = [{ reload = 'larger.conf' }, { up = 4 }]";
    let base = BaseScenario::parse("base.toml", text, &corosync_conf).unwrap();
    let mut coverage = Coverage::default();
    coverage.calls.add("cpg_initialize", 3);
    coverage.calls.add("cpg_mcast_joined", 30);
    let mut generator = Generator::new(base, &[StepKind::LateReader], 12);
    generator.learn(&coverage);
    let histories = Vec::from_iter((0..30).map(|seed| generator.history(seed).to_toml()));
    assert!(histories.iter().any(|text| text.contains("hold_events")));
    for history in histories {
        if let Err(error) = Scenario::parse("history.toml", &history, &corosync_conf) {
            panic!("{history}{}", error.render());
        }
    }
}
