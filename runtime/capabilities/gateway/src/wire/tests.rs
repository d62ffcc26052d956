//! Golden bytes. Those of the dialect 1 are what the original client sends and reads.

use super::Dialect::{One, OneOne, Two};
use super::*;
use data_encoding::HEXLOWER;
use proptest::prelude::*;

const CHAT: &str = "/x/chat";

/// Reads hexadecimal bytes, and text between quotes.
fn bytes(golden: &str) -> Bytes {
    let parts = golden.split('\'').enumerate().flat_map(|(n, part)| match n % 2 {
        0 => HEXLOWER.decode(part.replace(' ', "").as_bytes()).unwrap(),
        _ => part.as_bytes().to_vec(),
    });
    parts.collect()
}

/// Each request, packed and as a map.
fn requests() -> Vec<(Request, &'static str, &'static str)> {
    let protocol = || CHAT.to_owned();
    let connect = |relay| Request::Connect {
        frames: true,
        relay,
        protocol: protocol(),
        peer: "QmPeer".to_owned(),
    };
    vec![
        (
            Request::Listen { frames: true, protocol: protocol() },
            "01012f782f63686174",
            "01 82 a9'boolParam' c3 a8'protocol' a7'/x/chat'",
        ),
        (
            Request::Stop { retain: false, protocol: protocol() },
            "02002f782f63686174",
            "02 82 a9'boolParam' c0 a8'protocol' a7'/x/chat'",
        ),
        (Request::Close(1), "030000000000000001", "03 81 a5'conID' a1'1'"),
        (
            Request::Data(258, bytes("dead")),
            "040000000000000102dead",
            "04 82 a5'conID' a3'258' a4'data' c402dead",
        ),
        (
            connect(false),
            "05010000072f782f63686174516d50656572",
            "05 84 a6'frames' c3 a5'relay' c2 a4'prot' a7'/x/chat' a6'peerID' a6'QmPeer'",
        ),
        (
            connect(true),
            "05010100072f782f63686174516d50656572",
            "05 84 a6'frames' c3 a5'relay' c3 a4'prot' a7'/x/chat' a6'peerID' a6'QmPeer'",
        ),
    ]
}

const START: &str =
    "00 85 ac'treeProtocol' a0 a8'treeName' a0 a4'port' cd0fa5 a7'peerKey' a3'KEY' a7'friends' 90";

#[test]
fn requests_have_these_bytes() {
    for (request, packed, map) in requests() {
        for (dialect, golden) in [(One, packed), (OneOne, packed), (Two, map)] {
            assert_eq!(dialect.decode(&bytes(golden)), Ok(request.clone()), "{dialect:?}");
        }
    }
    let start = |port, key: &str| Ok(Request::Start { port, key: key.to_owned() });
    assert_eq!(One.decode(&bytes("004b4559")), start(0, "KEY"));
    assert_eq!(One.decode(&bytes("00")), start(0, ""));
    assert_eq!(OneOne.decode(&bytes("00 0fa5 4b4559")), start(4005, "KEY"));
    assert_eq!(Two.decode(&bytes(START)), start(4005, "KEY"));
    let friends = Two.decode(&bytes("06 82 a3'add' 91 a1'A' a6'remove' 91 a1'B'"));
    assert_eq!(friends, Ok(Request::Friends(vec!["A".to_owned(), "B".to_owned()])));
}

#[test]
fn replies_have_these_bytes() {
    let opened = |id| Opened { id, peer: "QmPeer", protocol: CHAT };
    let all = [
        (
            Reply::Accepted(opened(7)),
            "0200000000000000070006516d506565722f782f63686174",
            "02 83 a5'conID' a1'7' a6'peerID' a6'QmPeer' a8'protocol' a7'/x/chat'",
        ),
        (
            Reply::Closed(7, "EOF"),
            "030000000000000007454f46",
            "03 82 a5'conID' a1'7' a6'reason' a3'EOF'",
        ),
        (
            Reply::Data(7, &[1, 2, 3]),
            "040000000000000007010203",
            "04 82 a5'conID' a1'7' a4'data' c403010203",
        ),
        (
            Reply::ListenRefused(CHAT, "no"),
            "052f782f63686174",
            "05 82 a4'prot' a7'/x/chat' a6'reason' a2'no'",
        ),
        (Reply::Stopped(CHAT), "062f782f63686174", "06 81 a4'prot' a7'/x/chat'"),
        (
            Reply::Connected(opened(8)),
            "0700000000000000080006516d506565722f782f63686174",
            "07 83 a5'conID' a1'8' a6'peerID' a6'QmPeer' a8'protocol' a7'/x/chat'",
        ),
        (
            Reply::Refused { peer: "QmPeer", protocol: CHAT, why: "refused" },
            "080006516d5065657200072f782f6368617472656675736564",
            "08 84 a6'peerID' a6'QmPeer' a8'protocol' a7'/x/chat' a6'reason' a7'refused' a5'reaon' a7'refused'",
        ),
        (Reply::Error("no"), "096e6f", "09 81 a7'message' a2'no'"),
        (Reply::Listening(CHAT), "0a2f782f63686174", "0a 81 a8'protocol' a7'/x/chat'"),
        (Reply::Access(true), "0b02", "0b 81 a6'access' 02"),
        (Reply::Access(false), "0b01", "0b 81 a6'access' 01"),
    ];
    for (reply, packed, map) in all {
        for (dialect, golden) in [(One, packed), (OneOne, packed), (Two, map)] {
            assert_eq!(dialect.encode(reply), bytes(golden), "{dialect:?}");
        }
    }
    let addresses = &["/ip4/1.2.3.4/tcp/1".to_owned()];
    let identify = Reply::Identify { is_public: true, peer: "QmPeer", addresses, key: "KEY" };
    let head = "01010006516d5065657200165b222f6970342f312e322e332e342f7463702f31225d";
    assert_eq!(One.encode(identify), bytes(&format!("{head}4b4559")));
    assert_eq!(OneOne.encode(identify), bytes(&format!("{head}00034b4559")));
    let map = "01 86 aa'publicPeer' c3 a6'hasNat' c2 a6'peerID' a6'QmPeer' a9'addresses' 91 b2'/ip4/1.2.3.4/tcp/1' \
               a7'peerKey' a3'KEY' ae'currentVersion' a0";
    assert_eq!(Two.encode(identify), bytes(map));
}

#[test]
fn the_dialect_is_known_by_its_start_whatever_the_port() {
    let key = synod_bridge::raw::Key::generate();
    for key in ["", key.text()] {
        assert_eq!(Dialect::of(&[&[0], key.as_bytes()].concat()), One);
        for port in 0..=u16::MAX {
            let start = [&[0], &port.to_be_bytes()[..], key.as_bytes()].concat();
            assert_eq!(Dialect::of(&start), OneOne, "{port}");
        }
    }
    assert_eq!(Dialect::of(&bytes(START)), Two);
    assert_eq!(Dialect::of(&bytes("00 81 a7'peerKey' c0")), Two);
}

#[test]
fn what_is_cut_off_or_unknown_is_named() {
    for (request, packed, map) in requests() {
        let (packed, map) = (bytes(packed), bytes(map));
        for end in 0..map.len() {
            assert!(Two.decode(&map.slice(..end)).is_err(), "{request:?} {end}");
        }
        for end in 0..packed.len() {
            assert_ne!(One.decode(&packed.slice(..end)), Ok(request.clone()));
        }
    }
    let error = |dialect: Dialect, golden: &str| dialect.decode(&bytes(golden)).unwrap_err();
    assert_eq!(error(One, "0300"), "Close: the message ends too soon");
    assert_eq!(error(One, "040000000000000001"), "Data: there is no data after the id");
    assert_eq!(error(One, "0101ff"), "Listen: a string is not valid UTF-8");
    assert_eq!(error(OneOne, "06"), "unknown message type 6");
    assert_eq!(error(Two, "03 81 a5'conID' a1'x'"), "Close: conID is not a decimal string");
    let deep = format!("03 81 a1'x' {}00", "91".repeat(100_000));
    assert!(error(Two, &deep).contains("depth"));
}

proptest! {
    #[test]
    fn no_bytes_are_too_much(kind in 0..8u8, marker in 0x80..0x88u8, rest: Vec<u8>) {
        for message in [[&[kind], &rest[..]].concat(), [&[kind, marker], &rest[..]].concat()] {
            let message = Bytes::from(message);
            for dialect in [Dialect::of(&message), One, OneOne, Two] {
                drop(dialect.decode(&message));
            }
        }
    }

    #[test]
    fn no_name_of_a_peer_is_too_much(text in "(/addrs/|/ip4/|Qm)?[ -z]{0,80}") {
        drop(Target::parse(&text));
    }
}
