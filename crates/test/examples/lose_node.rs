//! `lose_node PROGRAM...` takes a program through the loss of a node, and panics if it crashes.
//! With the variable `RESTARTS`, the program's corosync then restarts. With `TIDIES`, the test ends
//! the program itself.

use std::process::Command;

use quorate_test::{Cluster, Result, Signal};

fn main() -> Result {
    let mut words = std::env::args_os().skip(1);
    let program = words.next().expect("usage: lose_node PROGRAM...");
    let cluster = Cluster::start(3)?;
    let mut program = cluster.node(1).spawn(Command::new(program).args(words))?;
    cluster.kill(&[3])?;
    cluster.wait_idle()?;
    if std::env::var_os("RESTARTS").is_some() {
        cluster.restart(&[1])?;
    }
    if std::env::var_os("TIDIES").is_some() {
        program.signal(Signal::Term)?;
        program.wait()?;
    }
    cluster.wait_idle()
}
