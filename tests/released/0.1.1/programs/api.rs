//! The public items that this release adds to quorate-client and quorate-test.

use quorate_client::raw::{Call, Connection, CpgFinalizing, Link};
use quorate_client::{Cfg, Cmap, Cpg, Error, Quorum, VoteQuorum, process};
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::atomic::AtomicU32;

#[allow(dead_code)]
fn signatures<L: Link>(cpg: Cpg<L>, link: L, connection: Connection, call: Call) -> Result<(), Error> {
    let _: fn(&Cfg) -> Result<(), Error> = Cfg::check_flow_control;
    let _: fn(&Cmap) -> Result<(), Error> = Cmap::check_flow_control;
    let _: fn(&Cpg) -> Result<(), Error> = Cpg::check_flow_control;
    let _: fn(&Quorum) -> Result<(), Error> = Quorum::check_flow_control;
    let _: fn(&VoteQuorum) -> Result<(), Error> = VoteQuorum::check_flow_control;

    let reply: &mut [u8] = &mut [0; 24];
    let mut reply = reply.into();
    let _: usize = link.call_patiently(b"request", &mut reply)?;
    let _: usize = connection.call_patiently(b"request", &mut reply)?;
    let _: usize = connection.advance_patiently(&call, b"request", &mut reply)?;
    let _: &AtomicU32 = connection.shared_word();
    let _: [bool; 3] = [connection.is_own(), connection.acts_for(1_u32), cpg.is_retired()];
    connection.check_flow_control()?;
    cpg.try_finalize(&CpgFinalizing::default(), b"group")
}

fn main() -> quorate_test::Result {
    assert!(!process::is_privileged());
    let name: Option<OsString> = process::secure_variable("NAME");
    assert!(name.is_some());

    let library: PathBuf = quorate_test::ncssdk_library()?;
    assert!(library.is_file());
    Ok(())
}
