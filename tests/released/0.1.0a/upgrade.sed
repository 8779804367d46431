# Where this release conflicts with 77765fc: the upgrade steps of CHANGELOG.md, for programs/*.rs and the logs.
s/(next_event\(&mut buffer), true\)/\1)/
s/timeout: None \}/timeout: None, busy_poll: true }/
s/(Cpg::connect\(options), 1024\)/\1)/
s/(Client::(find|connect)\(&name[.a-z()]*)\)\?/\1, None)?/
s/assert_eq!\(info\.nodeid,/assert_eq!(info.node.0,/
s/local_nodeid\(\)\?/&.0/
s/RingId \{ nodeid: ring\.nodeid,/RingId { node: ring.nodeid.into(),/
s/(qdevice_master_wins\(b"one"), 0/\1, false/
s/(qdevice_poll\(b"one"), 1/\1, true/
/use quorate_client::ExtraInfo|ExtraInfo::new/d
s/session\.qdevice_extra_info\(1, &mut extra\)/let extra = session.qdevice_extra_info(1)/
s/extra\.bytes\(\)/extra/
s/(session\.set\("[a-z.]+"), &Value/\1, Value/
s/CpgEvent::Deliver \{ data, \.\. \}/CpgEvent::Deliver(quorate_client::raw::CpgMessage { data, .. })/
s/status\.quiet/status.idle/
s/status\.connected/status.connections/

s/"event":"refused"/"event":"start_failed"/
s/"event":"waits_for_device"/"event":"sync_waits_for_qdevice"/
s/"event":"sends"/"event":"multicast"/
s/"event":"notified"/"event":"notification"/
s/"event":"client_gone"/"event":"client_disconnected"/
s/"event":"device"/"event":"qdevice"/
s/"event":"told"/"event":"service_event"/
