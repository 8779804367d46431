//! `lose_node PROGRAM...` takes a program through the loss of a node, and panics if it crashes.
//! With the variable `RESTARTS`, the program's corosync then restarts. With `TIDIES`, the test ends
//! the program itself. `SCENARIO` and `ALLOW` describe the cluster.

use std::process::Command;

use quorate_test::{Builder, Cluster, Result, Signal};

fn main() -> Result {
    let mut words = std::env::args_os().skip(1);
    let program = words.next().expect("usage: lose_node PROGRAM...");
    let builder = std::env::var_os("SCENARIO").map_or(Builder::nodes(3), Builder::scenario);
    let cluster = Cluster::start(
        std::env::var("ALLOW")
            .into_iter()
            .fold(builder, Builder::allow),
    )?;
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
