use super::*;
use proptest::prelude::*;

/// Frames as the last release sends them.
const GOLDEN_TTL: &[u8] = include_bytes!("../../tests/golden/frame-v3.cbor");
const GOLDEN_IPV6_TTL: &[u8] = include_bytes!("../../tests/golden/frame-v4.cbor");

fn at(ip: [u8; 4], port: u16) -> SocketAddr {
    SocketAddr::new(ip.into(), port)
}

fn at6(ip: [u8; 16], port: u16) -> SocketAddr {
    SocketAddr::new(ip.into(), port)
}

fn head(tunnel: &str) -> Head<'_> {
    Head { capturer: Ipv4Addr::new(127, 70, 1, 2), boot: 1 << 40, tunnel, sequence: 300 }
}

fn write(head: &Head<'_>, datagrams: &[Carried<'_>]) -> Vec<u8> {
    let mut writer = FrameWriter::new(head);
    datagrams.iter().for_each(|carried| writer.push(carried));
    writer.into_vec()
}

#[test]
fn a_frame_is_the_kept_one_byte_for_byte() {
    let long = [7; 300];
    let datagrams = [
        Carried {
            source: at([192, 0, 2, 7], 5000),
            to: at([239, 0, 0, 2], 20005),
            bytes: b"hello",
            ttl: 255,
        },
        Carried {
            source: at([127, 70, 1, 2], 1),
            to: at([10, 0, 0, 1], 65535),
            bytes: b"",
            ttl: 9,
        },
        Carried {
            source: at([172, 21, 0, 2], 80),
            to: at([224, 0, 0, 251], 5353),
            bytes: &long,
            ttl: 9,
        },
    ];
    is_kept(GOLDEN_TTL, "frame-v3.cbor", &datagrams);
    let [source, other, group] = ["fe80::12:34ff:fe56:789a", "2001:db8::1", "ff02::fb"]
        .map(|ip| SocketAddr::new(ip.parse().unwrap(), 5353));
    let datagrams = [
        Carried { source, to: group, bytes: b"hello", ttl: 9 },
        Carried { source: other, to: source, bytes: &long, ttl: 9 },
    ];
    is_kept(GOLDEN_IPV6_TTL, "frame-v4.cbor", &datagrams);
}

fn is_kept(golden: &[u8], file: &str, datagrams: &[Carried<'_>]) {
    let bytes = write(&head("paxos"), datagrams);
    // An existing file is never replaced.
    if golden.is_empty() && std::env::var("GOLDEN").is_ok_and(|value| value == "write") {
        let path = format!("{}/tests/golden/{file}", env!("CARGO_MANIFEST_DIR"));
        return std::fs::write(path, &bytes).unwrap();
    }
    assert!(bytes == golden, "the format of frames has changed: it needs a new version");
    let frame = read_frame(golden).unwrap();
    assert_eq!((frame.head, &frame.datagrams[..]), (head("paxos"), datagrams));
}

#[test]
fn the_largest_datagram_fits_behind_a_frame_that_is_almost_full() {
    let large = vec![1; MAX_DATAGRAM_BYTES];
    let carried =
        |bytes| Carried { source: at([1, 2, 3, 4], 5), to: at([239, 1, 1, 1], 6), bytes, ttl: 9 };
    let name = "n".repeat(MAX_NAME_BYTES);
    let head = Head { boot: u64::MAX, sequence: u64::MAX - 5, ..head(&name) };
    let mut writer = FrameWriter::new(&head);
    writer.push(&carried(&large[..FULL_BYTES - 300]));
    assert!(!writer.is_full());
    writer.push(&carried(&large));
    assert!(writer.is_full());
    let bytes = writer.into_vec();
    assert!(bytes.len() <= MAX_FRAME_BYTES);
    assert_eq!(read_frame(&bytes).unwrap().datagrams[1].bytes, large);
}

#[test]
fn bounds_are_kept() {
    let carried =
        Carried { source: at([1, 2, 3, 4], 5), to: at([239, 1, 1, 1], 6), bytes: b"", ttl: 9 };
    let mut writer = FrameWriter::new(&head("t"));
    while !writer.is_full() {
        writer.push(&carried);
    }
    assert_eq!(writer.len(), MAX_FRAME_DATAGRAMS);
    assert_eq!(read_frame(&writer.bytes).unwrap().datagrams.len(), MAX_FRAME_DATAGRAMS);
    writer.push(&carried);
    let many = FrameError::TooMany { bound: MAX_FRAME_DATAGRAMS, of: "datagrams" };
    assert_eq!(read_frame(&writer.bytes), Err(many));

    let name = "n".repeat(MAX_NAME_BYTES + 1);
    let error = read_frame(&write(&head(&name), &[carried])).unwrap_err();
    assert!(matches!(error, FrameError::TooMany { of: "bytes in a name", .. }), "{error}");

    let long = vec![0; MAX_DATAGRAM_BYTES + 1];
    let bytes = write(&head("t"), &[Carried { bytes: &long, ..carried }]);
    assert!(matches!(
        read_frame(&bytes),
        Err(FrameError::TooMany { of: "bytes in a datagram", .. })
    ));

    let error = read_frame(&vec![0; MAX_FRAME_BYTES + 1]).unwrap_err();
    assert!(matches!(error, FrameError::TooMany { of: "bytes", .. }), "{error}");
}

#[test]
fn what_the_grammar_does_not_say_is_refused() {
    let carried =
        Carried { source: at([1, 2, 3, 4], 5), to: at([239, 1, 1, 1], 6), bytes: b"x", ttl: 9 };
    let good = write(&head("t"), &[carried]);
    assert!(read_frame(&good).is_ok());
    // A truncated frame is invalid, though the first frame of a stream has only a head.
    let greeting = write(&head("t"), &[]);
    assert_eq!(read_frame(&greeting).map(|frame| frame.datagrams), Ok(Vec::new()));
    assert!((0..good.len()).all(|cut| read_frame(&good[..cut]).is_err()));
    assert!(read_frame(&[&good[..], &[0]].concat()).is_err(), "something else follows");
    // The version's number, encoded in two bytes.
    let long = [&good[..1], &[24, 1], &good[2..]].concat();
    assert_eq!(read_frame(&long), Err(FrameError::Malformed(1)));
    let other = [&good[..1], &[4], &good[2..]].concat();
    assert!(read_frame(&other).is_err(), "it says that its addresses are others");
    let other = [&good[..1], &[1], &good[2..]].concat();
    assert!(read_frame(&other).is_err(), "it says that it has no time-to-live");
    let other = [&good[..good.len() - 1], &[25, 1, 0]].concat();
    assert!(read_frame(&other).is_err(), "a time-to-live of 256");
    let other = [&good[..1], &[5], &good[2..]].concat();
    assert_eq!(read_frame(&other), Err(FrameError::Version(5)));
    let last = Head { sequence: u64::MAX, ..head("t") };
    assert!(read_frame(&write(&last, &[carried])).is_err(), "numbers that run out");
}

#[test]
fn a_frame_is_of_one_family_and_its_numbers_follow_each_other() {
    let ipv4 =
        Carried { source: at([1, 2, 3, 4], 5), to: at([239, 1, 1, 1], 6), bytes: b"x", ttl: 9 };
    let (group, source) = (at6([0xff; 16], 6), at6([0xfd; 16], 5));
    let ipv6 = Carried { source, to: group, bytes: b"x", ttl: 9 };
    for (one, other) in [(ipv4, ipv6), (ipv6, ipv4)] {
        let (head, most) = (head("t"), MAX_SINGLE_BYTES);
        let mut writer = FrameWriter::new(&head);
        let has_room = |writer: &FrameWriter, after, carried| {
            writer.has_room(head.sequence + after, carried, most)
        };
        assert!(has_room(&writer, 0, &one) && has_room(&writer, 0, &other));
        writer.push(&one);
        assert!(has_room(&writer, 1, &one) && !has_room(&writer, 1, &other));
        // The datagram with the number in between was sent in another frame.
        assert!(!has_room(&writer, 2, &one));
    }
}

proptest! {
    #[test]
    fn what_is_written_is_read_back(
        capturer: u32, boot: u64, is_ipv6: bool, sequence in 0..u64::MAX - 20, tunnel in "[a-zé]{1,32}",
        datagrams in prop::collection::vec((any::<[u8; 4]>(), any::<u16>(), any::<[u8; 4]>(), any::<u16>(), any::<Vec<u8>>()), 0..20),
    ) {
        let head = Head { capturer: capturer.into(), boot, tunnel: &tunnel, sequence };
        let datagrams: Vec<_> = datagrams
            .iter()
            .map(|(a, p, b, q, bytes)| match is_ipv6 {
                false => Carried { source: at(*a, *p), to: at(*b, *q), bytes, ttl: 9 },
                true => {
                    let long = |ip: &[u8; 4]| <[u8; 16]>::try_from(ip.repeat(4)).unwrap();
                    Carried { source: at6(long(a), *p), to: at6(long(b), *q), bytes, ttl: 9 }
                }
            })
            .collect();
        let bytes = write(&head, &datagrams);
        let frame = read_frame(&bytes).unwrap();
        prop_assert_eq!(frame, Frame { head, datagrams });
    }

    #[test]
    fn no_bytes_are_too_much(bytes: Vec<u8>) {
        drop(read_frame(&bytes));
    }

    #[test]
    fn a_frame_with_other_bytes_in_it_is_refused_or_reads_as_it_writes(version in 0..2_usize, at: prop::sample::Index, byte: u8) {
        let mut bytes = [GOLDEN_TTL, GOLDEN_IPV6_TTL][version].to_vec();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        if let Ok(frame) = read_frame(&bytes) {
            let written = write(&frame.head, &frame.datagrams);
            prop_assert_eq!(written, bytes);
        }
    }
}

proptest! {
    #[test]
    fn the_parts_of_a_split_frame_fit_and_continue_each_other(
        lens in prop::collection::vec(prop_oneof![0..200_usize, 0..3000_usize], 1..40),
    ) {
        let (source, to) = (at([10, 0, 0, 1], 1), at([239, 0, 0, 2], 2));
        let one = |len: &usize| Carried { source, to, bytes: &[7; 3000][..*len], ttl: 3 };
        let whole = write(&head("t"), &lens.iter().map(one).collect::<Vec<_>>());
        let parts = split_frame(&whole, 1200).unwrap().into_iter().map(FrameWriter::into_vec);
        let parts: Vec<_> = parts.collect();
        let mut joined = read_frame(&parts[0]).unwrap();
        for (n, bytes) in parts.iter().enumerate() {
            let part = read_frame(bytes).unwrap();
            prop_assert!(bytes.len() <= 1200 || part.datagrams.len() == 1);
            prop_assert_eq!(joined.is_continued_by(&part), n > 0);
            joined.datagrams.extend(part.datagrams.iter().filter(|_| n > 0));
        }
        prop_assert_eq!(joined, read_frame(&whole).unwrap());
    }
}
