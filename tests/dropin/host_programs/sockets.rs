//! The libraries work with each kind of corosync's sockets, and from another PID namespace.

use quorate_testkit::{Cluster, HostTest};

use super::shell;

const EVERY_FUNCTION: &str = "callback_may_call_every_function";

fn with_socket_ipc() -> Cluster {
    let builder = Cluster::on_any_transport().system("qb_ipc_type: socket");
    builder.start()
}

/// As in a container: the daemon does not see the process id that the program believes to have.
#[quorate_testkit::test("cluster dropin")]
fn initialize_in_other_pid_namespace_succeeds(cluster: &Cluster) {
    let unshare = ["unshare", "--pid", "--fork", "--mount-proc"];
    HostTest::named(EVERY_FUNCTION, None).run_under(cluster, &unshare);
}

#[quorate_testkit::test("cluster dropin")]
fn parts_arrive_as_one_message_through_sockets() {
    HostTest::named("cpg_parts_of_odd_lengths_arrive_as_one_message", None).run(&with_socket_ipc());
}

#[quorate_testkit::test("cluster dropin")]
fn large_messages_pass_through_sockets() {
    let cluster = with_socket_ipc();
    HostTest::named("cpg_message_with_locked_memory_maps_no_buffer", None).run(&cluster);
    HostTest::named("cpg_message_beyond_socket_buffer_keeps_membership", None).run(&cluster);
}

#[quorate_testkit::test("cluster dropin")]
fn delayed_threads_get_their_replies_through_sockets() {
    HostTest::named("delayed_threads_get_their_replies", Some("votequorum"))
        .run(&with_socket_ipc());
}

/// libqb's switch, in an /etc that only this node sees, and so is /tmp, where Debian's libqb has
/// its sockets; the daemon obeys the switch as well.
#[quorate_testkit::test("cluster dropin")]
fn sockets_in_file_system_are_found() {
    let cluster = Cluster::on_any_transport().nodes(1).prepare();
    let node = cluster.node(1);
    let kept = cluster.scratch().path().display();
    shell(
        node,
        &format!(
            "mkdir /run/own && mount -t tmpfs none /run/own
             mkdir /run/own/kept && mount --bind {kept} /run/own/kept
             for directory in etc tmp; do
                 own=/run/own/$directory
                 mkdir $own $own.work
                 mount -t overlay -o lowerdir=/$directory,upperdir=$own,workdir=$own.work none /$directory
             done
             mkdir -p /etc/libqb && touch /etc/libqb/force-filesystem-sockets
             mount --bind /run/own/kept {kept}"
        ),
    );
    node.start();
    let sockets = shell(node, "cat /proc/net/unix");
    assert!(
        !sockets.contains("@votequorum"),
        "the daemon listens to an abstract socket: {sockets}"
    );
    HostTest::named(EVERY_FUNCTION, None).run(&cluster);
}
