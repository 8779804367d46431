//! The part of quorate-client for C libraries: its names and signatures, and one call in steps.

#[expect(unused_imports, reason = "that they exist is the test")]
use quorate_client::raw::{
    CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY, CpgMessage, Node, Pause, Resumable, RingId, value_type,
};
use quorate_client::raw::{
    CS_TRACK_CURRENT, Call, CfgBuffer, CfgEvent, CfgLink, CmapBuffer, CmapEvent, Connecting, Connection, CpgAddress,
    CpgBuffer, CpgEvent, CpgFragments, CpgOutgoing, CpgSmallBuffer, Event, EventBuffer, EventPause, InfoReply, Link,
    NodeAddress, NodeStatus, QuorumBuffer, QuorumEvent, Signal, Taken,
};
use quorate_client::{Cfg, Cmap, Cpg, Error, Options, Quorum, VoteQuorum, Wait, cpg::Guarantee, process, wait};
use std::time::Duration;

#[expect(dead_code, reason = "that it compiles is the test")]
fn signatures<L: Link>(quorum: Quorum<L>, cmap: Cmap<L>, cfg: Cfg<L>, cpg: Cpg<L>, call: Call) -> Result<(), Error> {
    let _: [fn(&Options) -> Result<Connecting, Error>; 5] =
        [VoteQuorum::start, Quorum::start, Cmap::start, Cfg::start, Cpg::start];
    let _: fn(Connection) -> VoteQuorum = VoteQuorum::from;
    let _ = |connection: &Connection| Quorum::from(Resumable::new(connection, &call)).quorate();
    let _: bool = quorum.select_model(1)?;
    let _: Taken<QuorumEvent<'_>> = quorum.try_next_event(&mut QuorumBuffer::new())?;
    let _: Option<CmapEvent<'_>> = cmap.try_next_event(&mut CmapBuffer::new())?.into_event();
    let _: usize = cmap.with_value("key", 8, |reply| reply.value.len())?;
    let list: u64 = cmap.list("prefix")?;
    cmap.next_key(list)?;
    cmap.end_list(list)?;
    let _: Taken<CfgEvent> = cfg.try_next_event(&mut CfgBuffer::new())?;
    cfg.track_start(0_u8)?;
    cfg.with_link_status(|_: &[CfgLink<'_>]| ())?;
    cfg.with_node_status(1, |_: &NodeStatus| ())?;
    cfg.with_node_addresses(1, |_: u32, _: &[NodeAddress]| ())?;
    let (mut buffer, mut fragments) = (CpgBuffer::new(), CpgFragments::new());
    let _: Taken<CpgEvent<'_>> = cpg.try_next_event(&mut buffer, &mut fragments)?;
    let _ = |small: &mut CpgSmallBuffer| cpg.try_next_small_event(small, || None, &mut fragments).map(drop);
    buffer.shrink();
    cpg.join_with(b"group", 0)?;
    cpg.with_members(b"group", |_: &[CpgAddress]| ())?;
    let iteration: u64 = cpg.iteration_start(3, b"")?;
    cpg.iteration_next(iteration)?;
    cpg.iteration_end(iteration)?;
    let parts = [&b"a"[..]].into_iter();
    for guarantee in [Guarantee::UNORDERED, Guarantee::FIFO, Guarantee::AGREED, Guarantee::SAFE] {
        cpg.multicast_parts(guarantee, parts.clone())?;
        let _ = |message: &mut CpgOutgoing| cpg.multicast_fragments(message, guarantee, parts.clone());
    }
    let _: (u32, [u8; 4], usize) = (process::generation(), process::random(), process::this_thread());
    let _ = process::start_thread(c"name", 1 << 20, process::Signals::Inherited, || ());
    let _ = (process::Signals::Blocked, process::run_in_children, wait::Notifier::notify, wait::Wakeup::new()?);
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let session = VoteQuorum::connect(&Options::from_environment()?)?;
    assert_eq!(session.with_info(0, |info: &InfoReply| info.total_votes)?, 3);
    assert!(session.with_qdevice_extra_info(9, <[u8]>::len).is_err());
    session.track_start(7, CS_TRACK_CURRENT)?;
    let pause: EventPause = session.event_pause();
    let signal = || -> Signal { pause.wait(Duration::MAX) };
    while session.examine(signal())? != Wait::Ready {}
    let _: bool = session.has_event();
    assert!(wait::readable([session.fd(), session.descriptors()[0]], None)?[0]);
    let mut buffer = EventBuffer::new();
    assert!(matches!(session.next_event(&mut buffer)?, Some(Event::NodeList { context: 7, .. })));
    Ok(())
}
