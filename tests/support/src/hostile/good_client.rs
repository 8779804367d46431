//! A well-behaved client, which attacks must not affect.

use std::time::{Duration, Instant};

use quorate_ipc::{Connection, Endpoint, Options, Service};
use quorate_proto::{cfg, cmap, quorum, votequorum};
use zerocopy::IntoBytes;

/// A client of four services that checks every reply.
pub struct GoodClient {
    connections: [(Service, Connection); 4],
    count: u32,
}

impl GoodClient {
    pub fn new(endpoint: &Endpoint) -> Self {
        let services = [
            Service::VoteQuorum,
            Service::Quorum,
            Service::Cmap,
            Service::Cfg,
        ];
        Self {
            connections: services.map(|service| (service, connect(endpoint, service))),
            count: 0,
        }
    }

    /// Number of its connections.
    pub const CONNECTIONS: usize = 4;

    /// Sends each service a request whose reply differs from the previous one, and checks the
    /// reply. Returns the longest latency.
    pub fn check_replies(&mut self) -> Duration {
        self.count += 1;
        let (count, mut slowest) = (self.count, Duration::ZERO);
        for (service, connection) in &self.connections {
            let start = Instant::now();
            match service {
                Service::VoteQuorum => {
                    let node = 1 + count % 2;
                    let request = votequorum::GetInfo::new(node);
                    let reply = call(connection, request.as_bytes());
                    assert_eq!((word(&reply, 0), word(&reply, 16)), (1, 1));
                    assert_eq!(word(&reply, 24), node, "a reply to another request");
                }
                Service::Quorum => {
                    let reply = call(connection, quorum::GetQuorate::new().as_bytes());
                    assert_eq!((word(&reply, 0), word(&reply, 16)), (0, 1));
                }
                Service::Cmap => {
                    let value = count.to_ne_bytes();
                    let reply = call(
                        connection,
                        &cmap::Set::message(b"good_client.count", 6, &value),
                    );
                    assert_eq!((word(&reply, 0), word(&reply, 16)), (0, 1));
                    let request = cmap::Get::new(b"good_client.count", 4);
                    let reply = call(connection, request.as_bytes());
                    assert_eq!((word(&reply, 0), word(&reply, 16)), (2, 1));
                    assert_eq!(word(&reply, 40), count);
                }
                _ => {
                    let reply = call(connection, cfg::LocalGet::new().as_bytes());
                    assert_eq!((word(&reply, 0), word(&reply, 24)), (12, 1));
                }
            }
            slowest = slowest.max(start.elapsed());
        }
        slowest
    }
}

fn call(connection: &Connection, request: &[u8]) -> Vec<u8> {
    let mut reply = vec![0; 512];
    let len = connection.call(request, reply.as_mut_slice()).unwrap();
    reply.truncate(len);
    reply
}

pub fn word(bytes: &[u8], at: usize) -> u32 {
    u32::from_ne_bytes(bytes[at..at + 4].try_into().unwrap())
}

fn connect(endpoint: &Endpoint, service: Service) -> Connection {
    let options = Options {
        max_msg_size: 8192,
        timeout: Some(Duration::from_mins(1)),
        busy_poll: true,
    };
    Connection::connect(service, endpoint, options).unwrap()
}
