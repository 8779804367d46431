//! Decoding arbitrary bytes returns a message or an error, and never panics.

mod decoders;

use decoders::{decode_all_requests, decode_everything_else};
use proptest::prelude::*;
use quorate_ipc::header::{RequestHeader, ResponseHeader};
use quorate_proto::CsError;
use quorate_proto::{Fault, cmap, cpg, votequorum};
use std::assert_matches;
use zerocopy::IntoBytes;

/// A request and a response with a valid header and this body.
fn with_header(id: i32, body: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let request = RequestHeader::new(id, 16 + body.len());
    let response = ResponseHeader::new(id, 24 + body.len(), 1);
    (
        [request.as_bytes(), body].concat(),
        [response.as_bytes(), body].concat(),
    )
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..700)) {
        decode_all_requests(&bytes);
        decode_everything_else(&bytes);
    }

    #[test]
    fn decoding_arbitrary_body_does_not_panic(id in -4..20, body in prop::collection::vec(any::<u8>(), 0..700)) {
        let (request, response) = with_header(id, &body);
        decode_all_requests(&request);
        // Multicasts begin with a response header.
        decode_all_requests(&response);
        decode_everything_else(&response);
    }

    #[test]
    fn decoding_body_of_valid_length_does_not_panic(
        id in 0..13,
        len in prop::sample::select(vec![0usize, 8, 16, 136, 144, 152, 256, 264, 272, 280, 512]),
        fill in any::<u8>(),
        edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..8),
    ) {
        let mut body = vec![fill; len];
        for (at, byte) in edits {
            if len > 0 {
                let at = at.index(len);
                body[at] = byte;
            }
        }
        let (request, response) = with_header(id, &body);
        decode_all_requests(&request);
        decode_everything_else(&response);
    }
}

#[test]
fn header_size_must_match_message_length() {
    for claimed in [-1, 0, 8, 23, 25, i32::MAX, i32::MIN] {
        let mut bytes = votequorum::GetInfo::new(0).as_bytes().to_vec();
        bytes[8..12].copy_from_slice(&claimed.to_ne_bytes());
        let fault = Fault::Size {
            claimed,
            actual: 24,
        };
        let bad = votequorum::Request::decode(&bytes).unwrap_err();
        assert_eq!(bad.fault, fault);
    }
}

#[test]
fn request_shorter_than_header_gets_reply() {
    for bad in decode_all_requests(&[0; 8]) {
        let reply = bad.unwrap().reply().unwrap();
        assert_eq!(
            reply,
            quorate_proto::status(0, CsError::CS_ERR_INVALID_PARAM)
        );
    }
}

#[test]
fn unknown_request_returns_invalid_param() {
    for id in [99, -3, i32::MAX] {
        let (request, _) = with_header(id, &[]);
        for bad in decode_all_requests(&request) {
            let bad = bad.unwrap();
            assert_eq!(bad.fault, Fault::UnknownId(id));
            let bare = ResponseHeader::new(0, 24, 7);
            assert_eq!(bad.reply().unwrap(), bare.as_bytes());
        }
    }
}

#[test]
fn unterminated_qdevice_name_returns_invalid_param() {
    let mut bytes = votequorum::Register::new(b"qdevice").as_bytes().to_vec();
    bytes[16..271].fill(b'x');
    let bad = votequorum::Request::decode(&bytes).unwrap_err();
    assert_eq!(bad.fault, Fault::Unterminated);
    bytes[270] = 0;
    let name = &[b'x'; 254][..];
    let request = votequorum::Request::Register { name };
    assert_eq!(votequorum::Request::decode(&bytes), Ok(request));
}

#[test]
fn extra_info_longer_than_message_returns_invalid_param() {
    let mut buffer = [0; votequorum::SetExtraInfo::MAX_LEN];
    let message = votequorum::SetExtraInfo::encode(&[7; 5], &mut buffer).unwrap();
    let mut bytes = message.to_vec();
    let request = votequorum::Request::SetExtraInfo { info: &[7; 5] };
    assert_eq!(votequorum::Request::decode(&bytes), Ok(request));
    bytes[16..20].copy_from_slice(&4096u32.to_ne_bytes());
    assert!(votequorum::Request::decode(&bytes).is_err());
    let id = votequorum::request_id::SET_EXTRA_INFO;
    let body = [&4097u32.to_ne_bytes()[..], &[0; 4101]].concat();
    let bad = votequorum::Request::decode(&with_header(id, &body).0).unwrap_err();
    assert_matches!(bad.fault, Fault::Value(_), "{bad}");
}

#[test]
fn malformed_multicast_gets_no_reply() {
    let mut bytes = cpg::Mcast::message(2, b"hello");
    bytes[32..36].copy_from_slice(&u32::MAX.to_ne_bytes());
    assert_eq!(cpg::Request::decode(&bytes).unwrap_err().reply(), None);

    let mut bytes = cpg::Join::new(b"group", 1, 0).as_bytes().to_vec();
    bytes[16..20].copy_from_slice(&129u32.to_ne_bytes());
    let bad = cpg::Request::decode(&bytes).unwrap_err();
    assert_eq!(
        bad.reply(),
        Some(quorate_proto::status(0, CsError::CS_ERR_NAME_TOO_LONG))
    );
}

#[test]
fn cmap_get_too_large_returns_invalid_param() {
    for room in [cmap::GET_MAX + 1, u64::MAX] {
        let request = cmap::Get::new(b"a.key", room);
        assert!(cmap::Request::decode(request.as_bytes()).is_err());
    }
    let request = cmap::Get::new(b"a.key", cmap::GET_MAX);
    assert!(cmap::Request::decode(request.as_bytes()).is_ok());
}

#[test]
fn cmap_key_ends_at_nul() {
    let mut bytes = cmap::Delete::new(b"a.key").as_bytes().to_vec();
    bytes[16..18].copy_from_slice(&300u16.to_ne_bytes());
    let request = cmap::Request::Delete { name: b"a.key" };
    assert_eq!(cmap::Request::decode(&bytes), Ok(request));
    bytes[24..280].fill(b'x');
    let bad = cmap::Request::decode(&bytes).unwrap_err();
    assert_eq!(bad.fault, Fault::Unterminated);
    // A length of 0 is only used where the name is optional.
    let mut bytes = cmap::IterInit::new(b"a.").as_bytes().to_vec();
    bytes[16..18].fill(0);
    let request = cmap::Request::IterInit { prefix: b"" };
    assert_eq!(cmap::Request::decode(&bytes), Ok(request));
}

#[test]
fn cpg_iteration_ignores_unused_group() {
    let mut bytes = cpg::IterInit::new(b"", cpg::iter_kind::ALL)
        .as_bytes()
        .to_vec();
    bytes[16..152].fill(0xAA);
    let request = cpg::Request::IterInit {
        group: b"",
        kind: 3,
    };
    assert_eq!(cpg::Request::decode(&bytes), Ok(request));
    bytes[152] = 2;
    assert!(cpg::Request::decode(&bytes).is_err());
}
