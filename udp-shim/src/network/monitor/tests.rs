//! Encoding and validation of messages.

use super::*;
use crate::network::{DeviceSpec, Gateway, Mode, Resolver, Tcp};
use crate::tunnel::Groups;
use proptest::prelude::*;
use std::net::{IpAddr, Ipv4Addr};

fn open(groups: &[&str], ports: &[&str]) -> Open {
    let groups = groups.iter().map(|group| group.parse().unwrap()).collect();
    let ports = ports.iter().map(|ports| ports.parse().unwrap()).collect();
    Open {
        name: "paxos".to_owned(),
        tag: "1f2e3d4c".to_owned(),
        groups: Groups::new(groups, ports).unwrap(),
        address: Ipv4Addr::new(127, 70, 1, 2),
        capture: Some(Mode::Redirect),
        idle: 3600,
        tcp: None,
    }
}

fn all() -> Vec<(Message, &'static str)> {
    let request = Message::Request;
    let answer = Message::Answer;
    let opened = |remarks: &[&str]| Answer::Opened {
        id: 7,
        mode: Mode::Join,
        raws: 1,
        remarks: remarks.iter().map(|remark| (*remark).to_owned()).collect(),
    };
    let restored = vec![("a".to_owned(), Ok(true)), ("b".to_owned(), Err("c".to_owned()))];
    vec![
        (request(Request::Restore), "0700"),
        (
            request(Request::Open(open(&["239.0.0.2"], &["20005-20006"]))),
            "070100057061786f7300083166326533643463\
             0001ef000002000000014e254e2600007f4601020008\
             726564697265637400000e1000",
        ),
        (
            request(Request::Open(Open {
                tcp: Some(Tcp { ports: vec!["80".parse().unwrap()], to: 4003 }),
                ..open(&["239.0.0.2", "ff02::fb"], &["5353"])
            })),
            "070100057061786f7300083166326533643463\
             0001ef0000020001ff0200000000000000000000000000fb000114e914e900007f4601020008\
             726564697265637400000e10010001005000500fa3",
        ),
        (request(Request::Close(7)), "070200000007"),
        (
            request(Request::Join("239.0.0.2:20005%lo".parse().unwrap())),
            "070300123233392e302e302e323a3230303035256c6f",
        ),
        (request(Request::Bind(7, "127.70.1.2:520".parse().unwrap())), "0704000000077f4601020208"),
        (
            request(Request::Device(DeviceSpec {
                name: "syn-a".to_owned(),
                addresses: vec!["10.1.1.1/24".parse().unwrap()],
                resolver: Some(Resolver {
                    address: Ipv4Addr::new(10, 1, 1, 254),
                    domain: "a.synod".to_owned(),
                }),
            })),
            "0705000573796e2d610001000b31302e312e312e312f3234\
             010a0101fe0007612e73796e6f64",
        ),
        (
            request(Request::Gateway(Gateway {
                device: "syn-a".to_owned(),
                to: vec!["10.2.0.0/16".parse().unwrap()],
                behind: vec![],
            })),
            "0706000573796e2d610001000b31302e322e302e302f31360000",
        ),
        (answer(Answer::Device { joins_udp: true }), "078401"),
        (request(Request::Probe(7, vec![Ipv4Addr::new(10, 2, 0, 2)])), "070700000007010a020002"),
        (answer(Answer::Blocked("no".to_owned())), "078500026e6f"),
        (request(Request::Count("a".to_owned())), "070b000161"),
        (
            answer(Answer::Counted(vec![(
                [240, 0, 0, 1].into(),
                crate::site::Usage { sent: 2, received: 3 },
            )])),
            "07860001f000000100000000000000020000000000000003",
        ),
        (answer(Answer::More), "0780"),
        (
            answer(opened(&["x"])),
            "07810000000700046a6f696e01010001\
             78",
        ),
        (answer(Answer::Done), "0782"),
        (
            answer(Answer::Restored(restored)),
            "0783020001610100000001620200\
             0163",
        ),
        (answer(Answer::Failed("no".to_owned())), "07ff00026e6f"),
    ]
}

fn refused(bytes: &[u8]) -> String {
    Message::decode(bytes).unwrap_err().to_string()
}

#[test]
fn each_message_has_the_bytes_that_this_version_gives_it() {
    for (message, golden) in all() {
        let bytes = message.encode();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, golden, "{message:?}: other bytes are another version");
        assert_eq!(Message::decode(&bytes), Ok(message));
    }
    assert!(refused(&[2, 0]).contains("version 2"));
}

#[test]
fn what_nobody_may_ask_for_is_refused() {
    let bytes = |change: &dyn Fn(&mut Open)| {
        let mut open = open(&["239.0.0.2"], &["20005"]);
        change(&mut open);
        Message::Request(Request::Open(open)).encode()
    };
    assert!(Message::decode(&bytes(&|_| {})).is_ok());
    for name in ["", "..", "../x", "a/b", "a.state", "a b", "\0", "\u{fc}"] {
        let message = refused(&bytes(&|open| open.name = name.to_owned()));
        assert!(message.contains("not a valid tunnel name"), "{message}");
    }
    for tag in ["", "a b", "a;flush", "a}", "../x", "1234567890123456789012345"] {
        let message = refused(&bytes(&|open| open.tag = tag.to_owned()));
        assert!(message.contains("not a valid tag"), "{tag}: {message}");
    }
    for address in [[127, 0, 0, 1], [10, 0, 0, 1], [239, 0, 0, 2], [127, 128, 0, 1], [0; 4]] {
        let message = refused(&bytes(&|open| open.address = address.into()));
        assert!(message.contains("virtual"), "{message}");
    }
    // `Groups` does not allow these values, so the bytes are changed directly: a host's address as a group, port 0, a
    // reversed range.
    let good = bytes(&|_| {});
    let group = good.windows(4).position(|four| four == [239, 0, 0, 2]).unwrap();
    let with = |at: usize, new: &[u8]| {
        let mut bytes = good.clone();
        bytes[at..at + new.len()].copy_from_slice(new);
        bytes
    };
    for host in [[10, 0, 0, 1], [127, 0, 0, 1], [223, 255, 255, 255], [255; 4], [0; 4]] {
        assert!(refused(&with(group, &host)).contains("is not a multicast group"));
    }
    assert!(refused(&with(group + 8, &[0, 0])).contains("not a port"));
    assert!(refused(&with(group + 8, &[0xff, 0xff])).contains("higher port"));
    // A count that exceeds the message.
    assert_eq!(refused(&with(group - 1, &[200])), Refused::Malformed.to_string());
    assert!(Message::decode(&with(group + 4, &[255, 255])).is_err());
    for spec in ["10.0.0.1:7", "239.0.0.2", "239.0.0.2:0", "239.0.0.2:7%a/b"] {
        let mut bytes = vec![VERSION, 3, 0, spec.len() as u8];
        bytes.extend(spec.bytes());
        assert!(matches!(Message::decode(&bytes), Err(Refused::Forbidden(_))), "{spec}");
    }
}

#[test]
fn a_text_that_is_too_long_is_cut_and_no_message_is_too_long() {
    let long = "\u{e4}".repeat(5000);
    let remarks = vec![long.clone(); 300];
    let opened = Answer::Opened { id: 1, mode: Mode::Redirect, raws: 1, remarks };
    let restored = Answer::Restored(vec![(long.clone(), Err(long.clone())); 300]);
    for answer in [opened, restored, Answer::Failed(long)] {
        let bytes = Message::Answer(answer).encode();
        assert!(bytes.len() <= MAX_MESSAGE_BYTES);
        assert!(Message::decode(&bytes).is_ok());
    }
    let most: Vec<String> = (1..=256_u32).map(|n| (n * 2).to_string()).collect();
    let most: Vec<&str> = most.iter().map(String::as_str).collect();
    let open = Message::Request(Request::Open(open(&["239.0.0.2"], &most)));
    assert!(open.encode().len() <= MAX_MESSAGE_BYTES);
    assert_eq!(Message::decode(&open.encode()), Ok(open));
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_written_as_they_were_read(bytes: Vec<u8>) {
        if let Ok(message) = Message::decode(&bytes) {
            prop_assert_eq!(message.encode(), bytes);
        }
    }

    #[test]
    fn so_is_what_is_nearly_a_message(which in 0..all().len(), at: prop::sample::Index, byte: u8, cut: bool) {
        let mut bytes = all()[which].0.encode();
        let at = at.index(bytes.len());
        if cut {
            bytes.truncate(at);
        } else {
            bytes[at] = byte;
        }
        if let Ok(message) = Message::decode(&bytes) {
            prop_assert_eq!(message.encode(), bytes);
            if let Message::Request(Request::Open(open)) = message {
                prop_assert!(open.groups.groups().iter().all(IpAddr::is_multicast));
                prop_assert!(crate::tunnel::is_virtual(open.address));
            }
        }
    }
}
