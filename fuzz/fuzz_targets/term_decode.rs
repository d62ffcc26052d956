//! Bytes are refused, or are the canonical encoding of the term to which they decode. Functions on the bytes agree with
//! those on the term.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_term::text::{self, WriteOptions};
use synod_term::{Term, shape, spelling};

fuzz_target!(|bytes: &[u8]| {
    let mut straight = String::new();
    let written = text::write_encoded(bytes, &mut straight, "_");
    let (functor, ground) = (shape::functor(bytes), shape::is_ground(bytes));
    let arguments = shape::arguments(bytes).count();
    let normal_bytes = spelling::normal(bytes);
    let Ok(term) = Term::decode_spelled(bytes) else { return };
    assert_eq!(term.encode().as_deref(), Ok(bytes));
    assert_eq!(ground, term.is_ground());
    let normal = term.clone().normalized();
    assert_eq!(normal.encode().as_deref(), Ok(&*normal_bytes));
    assert!(!spelling::is_spelled(&normal_bytes));
    let mut through = String::new();
    text::write(&normal, &mut through, WriteOptions::CANONICAL);
    assert_eq!((written, straight), (Ok(()), through));
    if let Term::Compound(name, args) = &term {
        assert_eq!(functor, Some((&**name, args.len())));
        assert_eq!(arguments, args.len());
    }
});
