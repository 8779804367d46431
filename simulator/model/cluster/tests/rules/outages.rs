//! Short outages, with and without the pings of knet. `tests/simulator/conformance/timed.rs` compares them with real daemons.

use quorate_scenario::log::LogEvent;

use crate::scenarios::parse;

/// The members of each new ring that node 1 is in, after an outage of node 3 with these keys in `totem`.
fn rings(totem: &str, [begin, end]: [&str; 2], duration: &str) -> Vec<Vec<u32>> {
    let node = |id| format!("node {{\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
    let nodes = String::from_iter([1, 2, 3].map(node));
    let (totem, interface) = totem.split_once(';').unwrap_or((totem, ""));
    let text = format!(
        "[cluster]\nconfig = 'c'\n[files]\nc = '''\ntotem {{\nversion: 2\n{totem}\ninterface {{\nlinknumber: 0\n{interface}\n}}\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n'''\n\
         [[step]]\nat = '20s'\n{begin}\n[[step]]\nafter = '{duration}'\n{end}\n[[step]]\nexpect = {{ members = [1, 2, 3] }}"
    );
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{}", error.render()));
    let (report, cluster) = quorate_cluster::player::run(&scenario).unwrap();
    assert_eq!(report.failures().count(), 0);
    let later = cluster
        .log()
        .iter()
        .filter(|record| record.at.as_secs() >= 20);
    let members = later.filter_map(|record| match &record.event {
        LogEvent::Ring { members, .. } if members.contains(&1) => Some(members.clone()),
        _ => None,
    });
    members.collect()
}

const CUT: [&str; 2] = ["partition = [[3]]", "heal = true"];
const PAUSE: [&str; 2] = ["pause = 3", "resume = 3"];

/// The durations and results are those of real daemons with the default timeouts.
#[test]
fn outage_with_knet_lasts_until_links_are_up() {
    for (outage, short) in [(CUT, "100ms"), (PAUSE, "700ms")] {
        assert_eq!(rings("", outage, short), [[0; 0]; 0]);
        assert_eq!(rings("", outage, "2500ms"), [[1, 2, 3]]);
        assert_eq!(rings("", outage, "6s"), [vec![1, 2], vec![1, 2, 3]]);
    }
}

#[test]
fn outage_with_udpu_ends_at_once() {
    for outage in [CUT, PAUSE] {
        assert_eq!(rings("transport: udpu", outage, "3200ms"), [[0; 0]; 0]);
        assert_eq!(rings("transport: udpu", outage, "7s"), [[1, 2, 3]]);
    }
}

#[test]
fn pings_follow_configuration() {
    let patient = ";knet_ping_interval: 500\nknet_ping_timeout: 20000";
    assert_eq!(rings(patient, CUT, "3s"), [[0; 0]; 0]);
    assert_eq!(rings(patient, CUT, "7s"), [[1, 2, 3]]);
    let slow = ";knet_ping_interval: 1000\nknet_ping_timeout: 1500\nknet_pong_count: 8";
    assert_eq!(rings(slow, CUT, "2500ms"), [vec![1, 2], vec![1, 2, 3]]);
}
