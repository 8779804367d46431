//! Faults in scenarios: what is refused, and where the error points.

use quorate_cluster::player::{Due, ScenarioPlayer};
use quorate_scenario::When;
use quorate_scenario::fault::{Action, CallFilter, Function};
use std::assert_matches;

use crate::scenarios::parse;

#[test]
fn parse_fault_sets_all_fields() {
    let text = "[cluster]\nnodes = 3\n[[fault]]\nname = \"a\"\nnode = [1, 2]\nservice = \"cmap\"\n\
        function = \"cmap_get\"\nnth = \"2-5\"\non = false\ndelay = \"2s\"\n[[fault]]\nprobability = 0.25\n\
        drop = \"reply\"\n[[step]]\nat = \"1s\"\nfault_on = \"a\"\n[[step]]\n\
        on_call = { function = \"cpg_join\", nth = 2, node = 3 }\nrestart = 2\n";
    let scenario = parse(text).unwrap();
    let [first, second] = &scenario.faults[..] else {
        panic!("{:?}", scenario.faults);
    };
    assert_eq!(first.function, Function::named("cmap_get"));
    assert_eq!(
        (first.nodes.len(), first.calls, first.on),
        (2, CallFilter::Range(2, 5), false)
    );
    assert_eq!(
        (second.calls, second.on),
        (CallFilter::Probability(250_000), true)
    );
    assert_eq!(second.action, Action::DropReply);
    assert_matches!(&scenario.steps[1].when, When::Call(trigger) if trigger.nth == 2);
    let mut cluster = quorate_cluster::player::start(&scenario).unwrap();
    let mut player = ScenarioPlayer::new(&scenario);
    player.run_step(&mut cluster);
    assert_eq!(player.due(), Due::Call);
    // No program calls the function: that is a failure.
    let (report, _) = quorate_cluster::player::run(&scenario).unwrap();
    let failed: Vec<_> = report.failures().map(|check| &check.name[..]).collect();
    assert_eq!(failed, ["cpg_join is called, 2 times"]);
}

#[test]
fn parse_errors_name_place_and_key() {
    let fault = |text: &str| format!("[cluster]\nnodes = 3\n[[fault]]\n{text}\n");
    let step = |text: &str| fault(&format!("name = \"a\"\nstall = true\n[[step]]\n{text}"));
    let cases = [
        (
            fault(""),
            "3:1: fault: requires exactly one of error, delay, drop",
        ),
        (
            fault("stall = true\nburst = 3"),
            "3:1: fault: requires exactly one of",
        ),
        (
            fault("error = \"TRY_AGAIN\""),
            "4:9: error: unknown error; expected a name such as",
        ),
        (
            fault("error = 6"),
            "4:9: error: unknown error; expected a name such as",
        ),
        (
            fault("function = \"getinfo\"\nstall = true"),
            "4:12: function: not a function that sends",
        ),
        (
            fault("function = \"cmap_finalize\"\nstall = true"),
            "4:12: function: not a function that sends",
        ),
        (
            fault("service = \"cluster\"\nstall = true"),
            "4:11: service: expected \"votequorum\",",
        ),
        (
            fault("function = \"cmap_get\"\nservice = \"cpg\"\nstall = true"),
            "5:11: service: does not have this function; expected \"cmap",
        ),
        (
            fault("node = 4\nstall = true"),
            "4:8: node: node 4 is not in the cluster",
        ),
        (
            fault("node = []\nstall = true"),
            "4:8: node: expected a node id or a list",
        ),
        (
            fault("nth = 0\nstall = true"),
            "4:7: nth: expected a call's number",
        ),
        (
            fault("nth = \"5-2\"\nstall = true"),
            "4:7: nth: expected a call's number",
        ),
        (
            fault("nth = 3\nevery = 2\nstall = true"),
            "3:1: fault: only one of nth, every and",
        ),
        (
            fault("every = 0\nstall = true"),
            "4:9: every: expected a number above 0",
        ),
        (
            fault("probability = 1.5\nstall = true"),
            "4:15: probability: expected a probability",
        ),
        (
            fault("delay = \"2\""),
            "4:9: delay: expected a time such as",
        ),
        (
            fault("drop = \"it\""),
            "4:8: drop: expected \"request\" or \"reply\"",
        ),
        (
            fault("burst = 0"),
            "4:9: burst: expected a number from 1 to 10000",
        ),
        (fault("stall = false"), "4:9: stall: expected true"),
        (
            fault("hold_events = true\nnth = 2"),
            "3:1: fault: hold_events cannot be combined",
        ),
        (
            fault("on = false\nstall = true"),
            "4:6: on: a fault that is off requires a name",
        ),
        (
            fault("function = \"cpg_mcast_joined\"\nerror = \"CS_ERR_BUSY\""),
            "4:12: function: corosync does not reply to this call",
        ),
        (
            fault("function = \"cpg_initialize\"\nerror = \"CS_ERR_BUSY\""),
            "4:12: function: connect calls only return CS_ERR_TRY_AGAIN,",
        ),
        (
            fault("function = \"cmap_initialize\"\ndelay = \"1s\""),
            "4:12: function: only error can be injected into a connect call",
        ),
        (fault("cause = 1\nstall = true"), "4:1: cause: unknown key"),
        (
            step("at = \"1s\"\nfault_on = \"b\""),
            "8:12: fault_on: unknown fault",
        ),
        (
            step("on_call = { function = \"f\" }\nkill = 1"),
            "7:24: function: not a function that sends a request",
        ),
        (
            step("on_call = { function = \"cpg_join\", nth = 0 }\nkill = 1"),
            "7:42: nth: expected a number above 0",
        ),
        (
            step("on_call = { function = \"cpg_join\", node = 7 }\nkill = 1"),
            "7:43: node: node 7 is not in the cluster",
        ),
        (
            step("at = \"1s\"\non_call = { function = \"cpg_join\" }\nkill = 1"),
            "6:1: step: only one of at, after, pace, on_call and on_event is permitted",
        ),
        (
            step("at = \"1s\"\npower_off = 1\n[[step]]\nat = \"2s\"\nrestart = 1"),
            "11:11: restart: node 1 is down at this point",
        ),
    ];
    for (text, message) in cases {
        let error = parse(&text).expect_err(&text).to_string();
        let start = format!("s.toml:{message}");
        assert!(error.starts_with(&start), "{text}\n{error}\n{message}");
    }
}

#[test]
fn received_without_programs_fails() {
    let text = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\nkill = 2\nexpect = [\n\
        { node = 1, quorate = false, received = [\n\
        { service = \"votequorum\", event = \"nodelist\", members = [1] },\n\
        { event = \"quorum\", quorate = false, node = 1 } ] },\n]\n\
        [expect]\nreceived_exactly = []\n";
    let scenario = parse(text).unwrap();
    // First it happens and the cluster is looked at, then the programs' turn comes.
    let [first, second] = &scenario.steps[..] else {
        panic!("{:?}", scenario.steps);
    };
    assert_eq!((first.expect.len(), first.received.len()), (1, 0));
    assert_eq!((second.expect.len(), second.received.len()), (0, 1));
    assert!(second.operation.is_none() && scenario.expects_events());
    // Without programs nothing is received: the first fails, the last holds.
    let (report, _) = quorate_cluster::player::run(&scenario).unwrap();
    let failed: Vec<_> = report.failures().map(ToString::to_string).collect();
    assert_eq!(
        failed,
        [
            "s.toml:7: programs on node 1 received [votequorum nodelist members 1] \
          [node 1: quorum quorate false]: [votequorum nodelist members 1] was not received; \
          no program connected to node 1"
        ]
    );
    let is_exact = |name: &str| name.contains("programs received exactly");
    assert!(report.checks.iter().any(|check| is_exact(&check.name)));
}

#[test]
fn received_with_unknown_event_returns_place() {
    let expect = |event: &str| {
        format!(
            "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\nexpect = {{ received = [\n{event}\n] }}\n"
        )
    };
    for (event, message) in [
        (
            "{ event = \"nodes\" }",
            "6:11: event: not an event of any service; expected one of quorum, nodelist, \
             expectedvotes, extra_info, notify, shutdown, confchg, deliver, totem_confchg",
        ),
        (
            "{ service = \"votequorum\", event = \"quorums\" }",
            "6:35: event: not an event of votequorum; expected one of quorum, nodelist, \
             expectedvotes, extra_info",
        ),
        (
            "{ service = \"cfg\", event = \"quorum\" }",
            "6:28: event: not an event of cfg; expected one of shutdown",
        ),
        (
            "{ quorate = true }",
            "6:1: received: requires an event; expected one of quorum, nodelist,",
        ),
        (
            "{ service = \"cpg\", event = 3 }",
            "6:28: event: requires an event; expected one of confchg, deliver, totem_confchg",
        ),
        (
            "{ service = \"pload\", event = \"quorum\" }",
            "6:13: service: expected \"votequorum\",",
        ),
        (
            "{ service = \"cmap\", event = \"notify\", quorate = true }",
            "6:49: quorate: not an argument of this event, or of the wrong type; expected one of key, change",
        ),
        (
            "{ event = \"quorum\", quorate = 1.5 }",
            "6:31: quorate: not an argument of this event, or of the wrong type; expected one of quorate,",
        ),
        (
            "{ event = \"quorum\", node = 7 }",
            "6:28: node: node 7 is not in the cluster",
        ),
        (
            "{ event = \"quorum\", node = [1] }",
            "6:28: node: expected a node id",
        ),
        ("", "5:23: received: expects nothing"),
    ] {
        let text = expect(event);
        let error = parse(&text).expect_err(&text).to_string();
        assert!(
            error.starts_with(&format!("s.toml:{message}")),
            "{text}\n{error}\n{message}"
        );
    }
    let text = "[cluster]\nnodes = 1\n[expect]\nviolations = \"some\"\n";
    let error = parse(text).unwrap_err().to_string();
    assert!(
        error.starts_with("s.toml:4:14: violations: expected a number or \"any\""),
        "{error}"
    );
}
