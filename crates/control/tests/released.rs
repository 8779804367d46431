//! Today's client with the servers of released commits, whose replies `tests/released` has.

use std::fs::{self, DirBuilder};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::thread;

use quorate_control::{Client, ClientError, ErrorKind, Reply, Request, SOCKET};
use serde_json::Value;

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Replies as the release did. Its first reply is the one to a request that it does not understand.
fn serve(listener: &UnixListener, release: &Path) {
    let parse = |line: &str| serde_json::from_str::<Value>(line).unwrap();
    let requests = read(&release.join("requests.jsonl"));
    let replies = read(&release.join("written/replies.jsonl"));
    let (stream, _) = listener.accept().unwrap();
    for line in BufReader::new(&stream).lines() {
        let request = parse(&line.unwrap());
        let known = requests.lines().position(|known| parse(known) == request);
        let reply = replies.lines().nth(known.unwrap_or(0)).unwrap();
        (&stream)
            .write_all(format!("{reply}\n").as_bytes())
            .unwrap();
    }
}

fn send_every_request(mut client: Client, config: Vec<u8>) {
    let refusal = |result| match result {
        Err(ClientError::Refused(refusal)) => refusal,
        other => panic!("{other:?}"),
    };
    let unknown_node = refusal(client.change("kill = 4"));
    assert!(unknown_node.text.contains("node 4"), "{unknown_node}");
    let (node, connections, limit_ms) = (1, 1, 1);
    let wait = Request::WaitConnected {
        node,
        connections,
        limit_ms,
    };
    assert_eq!(refusal(client.ask(&wait)).kind, ErrorKind::Timeout);
    let status = client.status(0).unwrap();
    assert!(status.idle && status.nodes[0].quorate && status.connections.is_empty());
    for request in [
        Request::Change {
            step: "reload = \"new.conf\"".to_owned(),
            files: [("new.conf".to_owned(), config)].into(),
        },
        Request::Step,
        Request::Advance { us: 1000 },
        Request::Wait { limit_ms: 600_000 },
        Request::Stop,
    ] {
        let reply = client.ask(&request);
        assert!(
            matches!(reply, Ok(Reply::Done { .. })),
            "{request:?}: {reply:?}"
        );
    }
}

#[test]
fn client_with_released_server_sends_every_request() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/released");
    for line in read(&root.join("releases")).lines() {
        let (name, _commit) = line.split_once(' ').unwrap();
        let release = root.join(name);
        let directory = std::env::temp_dir().join(format!("quorate-{name}-{}", std::process::id()));
        DirBuilder::new().mode(0o700).create(&directory).unwrap();
        let listener = UnixListener::bind(directory.join(SOCKET)).unwrap();
        let client = Client::connect(&directory, None).unwrap();
        fs::remove_dir_all(&directory).unwrap();
        let config = read(&release.join("scenarios/one-node.conf"));
        thread::scope(|scope| {
            scope.spawn(|| serve(&listener, &release));
            send_every_request(client, config.into_bytes());
        });
    }
}
