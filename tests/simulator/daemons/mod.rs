//! How programs are followed into the background, stopped and judged.

mod results;
mod same_verdict;

use quorate_testkit::Shell;

/// A directory with `./service` on corosync's libvotequorum, and `./member` on libncssdk.
fn inputs() -> Shell {
    Shell::with_inputs(
        "tests/simulator/daemons/inputs",
        "quorate export sdk; cc -g service.c -lvotequorum -o service
        cc -g -DSDK service.c -Isdk/include -Lsdk/lib -Wl,-rpath,$PWD/sdk/lib -lncssdk -o member",
    )
}
