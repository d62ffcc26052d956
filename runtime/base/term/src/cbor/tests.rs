use super::*;

#[test]
fn integers_come_back_at_every_width() {
    for n in [0, 23, 24, 255, 256, 65_535, 65_536, u64::from(u32::MAX), 1 << 32, u64::MAX] {
        let bytes = Writer::new().uint(n).clone().into_vec();
        assert_eq!(Reader::new(&bytes).uint(), Ok(n));
    }
    for n in [0, -1, -24, -25, -256, -257, i64::MIN, i64::MAX] {
        let bytes = Writer::new().int(n).clone().into_vec();
        assert_eq!(Reader::new(&bytes).int(), Ok(n));
    }
}

#[test]
fn a_head_longer_than_it_need_be_is_refused() {
    let (two, four) = ([0x1a, 0, 0, 0xff, 0xff], [0x5b, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]);
    let float = [0xfb, 0, 0, 0, 0, 0, 0, 0, 0];
    for bytes in [&[0x18, 0x17][..], &[0x19, 0, 24], &two, &four, &float, &[0x9f], &[0xff]] {
        let refused = Reader::new(bytes).head();
        assert_eq!(refused, Err(Error { at: 0, kind: ErrorKind::NotDeterministic }), "{bytes:?}");
    }
}

#[test]
fn heads_are_those_of_the_library_at_every_width() {
    let edges = [23, 24, 0xff, 0x100, 0xffff, 0x1_0000, 0xffff_ffff, 1 << 32, u64::MAX];
    for n in edges {
        let (mut w, len) = (Writer::new(), n as usize);
        w.uint(n).negative(n).tag(n).array(len).map(len);
        let heads = [
            (Head::Uint(n), Header::Positive(n)),
            (Head::Negative(n), Header::Negative(n)),
            (Head::Tag(n), Header::Tag(n)),
            (Head::Array(len), Header::Array(Some(len))),
            (Head::Map(len), Header::Map(Some(len))),
        ];
        let mut r = Reader::new(w.as_slice());
        for (head, header) in heads {
            let mut library = Vec::new();
            Encoder::from(&mut library).push(header).unwrap();
            assert!(r.rest().starts_with(&library), "{header:?}");
            assert_eq!(r.head(), Ok(head));
            for cut in 0..library.len() {
                let cut = Reader::new(&library[..cut]).head();
                assert_eq!(cut, Err(Error { at: 0, kind: ErrorKind::Truncated }));
            }
        }
        assert_eq!(r.end(), Ok(()));
    }
}

#[test]
fn simple_values_have_one_form_too() {
    assert_eq!(Reader::new(&[0xf8, 32]).head(), Ok(Head::Simple(32)));
    let malformed = Err(Error { at: 0, kind: ErrorKind::Malformed });
    assert_eq!(Reader::new(&[0xf8, 31]).head(), malformed);
    assert_eq!(Reader::new(&[0x1c]).head(), malformed);
}

#[test]
fn an_item_is_skipped_whole_and_never_past_the_end() {
    let mut w = Writer::new();
    w.array(3).uint(1).text("ab").tag(27).array(1).null();
    let bytes = w.into_vec();
    let mut r = Reader::new(&bytes);
    assert_eq!(r.item(), Ok(&bytes[..]));
    assert_eq!(r.end(), Ok(()));
    for cut in 0..bytes.len() {
        assert_eq!(
            Reader::new(&bytes[..cut]).item().map_err(|e| e.kind),
            Err(ErrorKind::Truncated)
        );
    }
}

#[test]
fn a_promise_of_many_items_reserves_nothing() {
    let bytes = [0x9b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff];
    assert!(Reader::new(&bytes).array().is_err());
    assert!(Reader::new(&bytes).item().is_err());
}
