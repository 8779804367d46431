//! Pacemaker's daemons and `crm_mon` behave the same in a real and a simulated cluster, where they
//! run unprivileged in user namespaces, and with corosync's libraries and ours.

use std::fs;

use quorate_testkit::any_cluster::RunningProgram;
use quorate_testkit::setting::{Setting, compare};
use quorate_testkit::{Requirements, Suite, wait_until};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = ["pacemakerd", "crm_mon", "setpriv", "ip", "unshare"]
        .iter()
        .fold(Requirements::cluster(), |needs, name| needs.program(name))
        .ours();
    suite.test_with("one_node_behaves_the_same", &needs, || compare(1, one_node));
    suite.test_with("three_nodes_behave_the_same", &needs, || {
        compare(3, three_nodes)
    });
    suite.test_with(
        "killed_node_is_fenced_and_its_resource_moves",
        &needs,
        || compare(3, fenced_node),
    );
}

fn start(setting: &Setting, node: u32, arguments: &[&str]) -> RunningProgram {
    setting.start_script(node, "pacemaker.sh", arguments)
}

/// Waits until `crm_mon` on a node prints all these parts, and returns its output without the DC,
/// which depends on timing.
fn says(setting: &Setting, node: u32, parts: &[String]) -> String {
    let file = setting.cluster.directory().join(format!("monitor.{node}"));
    let text = wait_until(&format!("crm_mon on node {node} to say {parts:?}"), || {
        let text = fs::read_to_string(&file).unwrap_or_default();
        match parts.iter().all(|part| text.contains(part.as_str())) {
            true => Ok(text),
            false => Err(text),
        }
    });
    let mut certain = format!("node {node}:\n");
    for line in text.lines() {
        let line = line.trim_start_matches([' ', '*']);
        if let Some((_, quorum)) = line.split_once(" partition ") {
            certain += &format!("partition {quorum}\n");
        }
        let known = ["Stack:", "Online:", "OFFLINE:"];
        if known.iter().any(|start| line.starts_with(start)) || line.contains("configured") {
            certain += &format!("{line}\n");
        }
    }
    certain
}

/// The end of the line about the DC in `crm_mon`, without MIXED-VERSION before it: when a partition heals, Pacemaker
/// sometimes loses the attribute with a node's version (ClusterLabs/pacemaker#3295).
fn partition(quorum: &str) -> String {
    format!(" partition {quorum}")
}

fn one_node(setting: &Setting) -> String {
    let _pacemaker = start(setting, 1, &[]);
    says(
        setting,
        1,
        &["Online: [ node1 ]".into(), partition("with quorum")],
    )
}

fn three_nodes(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let _pacemakers = [1, 2, 3].map(|node| start(setting, node, &[]));
    let mut text = String::new();
    let mut all_say = |nodes: &[u32], quorum: &str| {
        let list = |state: &str, here: bool| {
            let listed = (1..=3).filter(|node| nodes.contains(node) == here);
            let names: String = listed.map(|node| format!("node{node} ")).collect();
            (!names.is_empty()).then(|| format!("{state}: [ {names}]"))
        };
        let states = [list("Online", true), list("OFFLINE", false)];
        let mut parts: Vec<_> = states.into_iter().flatten().collect();
        parts.push(partition(quorum));
        for node in nodes {
            text += &says(setting, *node, &parts);
        }
    };
    all_say(&[1, 2, 3], "with quorum");
    cluster.partition(&[&[1], &[2, 3]]);
    all_say(&[1], "WITHOUT quorum");
    all_say(&[2, 3], "with quorum");
    cluster.heal();
    all_say(&[1, 2, 3], "with quorum");
    cluster.kill(3);
    all_say(&[1, 2], "with quorum");
    text
}

/// A resource that prefers node 3, then node 2, and the fencing agent of `agents/`, which writes to `LOG`.
const RESOURCES: &str = r#"
<cib validate-with="pacemaker-3.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="set">
        <nvpair id="deadtime" name="dc-deadtime" value="4s"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_test">
        <instance_attributes id="fencing-attributes"><nvpair id="log" name="log" value="LOG"/></instance_attributes>
      </primitive>
      <primitive id="service" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="first" rsc="service" node="node3" score="200"/>
      <rsc_location id="second" rsc="service" node="node2" score="100"/>
    </constraints>
  </configuration>
  <status/>
</cib>
"#;

fn fenced_node(setting: &Setting) -> String {
    let directory = setting.cluster.directory();
    let [log, cib] = ["fenced", "cib.xml"].map(|name| directory.join(name));
    let resources = RESOURCES.replace("LOG", &log.display().to_string());
    fs::write(&cib, resources).expect("it can be written");
    let cib = cib.display().to_string();
    let [_first, _second, third] = [1, 2, 3].map(|node| start(setting, node, &[&cib]));
    let runs_on = |node: u32| format!("service	(ocf:pacemaker:Dummy):	 Started node{node}");
    let mut text = says(setting, 1, &[runs_on(3)]);
    let libraries = [
        "libcfg.so.7",
        "libcmap.so.4",
        "libcpg.so.4",
        "libquorum.so.5",
    ];
    setting.wait_loaded(&third, &libraries);
    drop(third);
    setting.cluster.kill(3);
    text += &says(setting, 1, &[runs_on(2), "OFFLINE: [ node3 ]".into()]);
    let fenced = fs::read_to_string(log).expect("the agent was called");
    assert_eq!(fenced, "reboot node3\n");
    text
}
