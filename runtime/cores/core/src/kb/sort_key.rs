//! Bytes that compare as terms do in an ordered key.
//!
//! Variables come first, then numbers by value, atoms, lists (and so strings) by their elements, and other compounds by arity,
//! name and arguments. No key is the beginning of another. Keys are in the log, so they must never change.

use synod_term::{BigInt, Reserved, Term};

const END: u8 = 0;
const VARIABLE: u8 = 1;
/// The first byte of all numbers.
pub(super) const NUMBER: u8 = 2;
const ATOM: u8 = 3;
const LIST: u8 = 4;
const COMPOUND: u8 = 5;
const TAIL: u8 = 6;
/// Above the first byte of every key.
pub(super) const BEYOND: u8 = 0xff;

/// Appends the key of a term in normal form.
pub(super) fn write(term: &Term, out: &mut Vec<u8>) {
    let (mut next, mut open) = (Some(Ok(term)), Vec::<Result<&Term, u8>>::new());
    while let Some(item) = next.take().or_else(|| open.pop()) {
        match item {
            Err(mark) => out.push(mark),
            Ok(Term::Var(_)) => out.push(VARIABLE),
            Ok(Term::Float(float)) => number(*float, true, out),
            Ok(Term::Integer(n)) if n.unsigned_abs() <= 1 << 53 => number(*n as f64, true, out),
            Ok(Term::Integer(n)) => fraction(&(*n).into(), &1.into(), out),
            Ok(Term::Big(n)) => fraction(n, &1.into(), out),
            Ok(Term::Rational(it)) => fraction(it.numerator(), it.denominator(), out),
            Ok(Term::Atom(name)) => atom(name, out),
            Ok(Term::String(text)) => {
                out.push(LIST);
                text.chars().for_each(|it| atom(it.encode_utf8(&mut [0; 4]), out));
                out.push(END);
            }
            Ok(Term::List(items)) => {
                out.push(LIST);
                open.push(Err(END));
                open.extend(items.iter().rev().map(Ok));
            }
            Ok(Term::Partial(items, tail)) => {
                out.push(LIST);
                open.extend([Ok(&**tail), Err(TAIL)]);
                open.extend(items.iter().rev().map(Ok));
            }
            Ok(term @ Term::Compound(name, args)) => match term.reserved() {
                Some(Reserved::Float("1.0Inf")) => number(f64::INFINITY, true, out),
                Some(Reserved::Float("-1.0Inf")) => number(f64::NEG_INFINITY, true, out),
                _ => {
                    out.push(COMPOUND);
                    out.extend((args.len() as u32).to_be_bytes());
                    atom(name, out);
                    open.extend(args.iter().rev().map(Ok));
                }
            },
        }
    }
}

fn atom(name: &str, out: &mut Vec<u8>) {
    out.push(ATOM);
    // UTF-8 has no byte 0xff, so this frees 0 for the end.
    out.extend(name.bytes().map(|byte| byte + 1));
    out.push(END);
}

/// Begins a number with the greatest float that is not above it.
fn number(floor: f64, is_exact: bool, out: &mut Vec<u8>) {
    let bits = (floor + 0.0).to_bits();
    out.push(NUMBER);
    out.extend(if bits >> 63 == 0 { bits | 1 << 63 } else { !bits }.to_be_bytes());
    out.push(u8::from(!is_exact));
}

/// Numbers between two floats are told apart by their continued fractions, whose terms count upwards and downwards in turn.
fn fraction(numerator: &BigInt, denominator: &BigInt, out: &mut Vec<u8>) {
    let (is_negative, size) = (*numerator < BigInt::ZERO, numerator.magnitude().clone().into());
    let (float, is_exact) = truncated(&size, denominator);
    let floor = match (is_negative, is_exact) {
        (false, _) => float,
        (true, true) => -float,
        (true, false) => -float.next_up(),
    };
    number(floor, is_exact, out);
    if is_exact {
        return;
    }
    let (mut above, mut below) = (size, denominator.clone());
    let mut flip = if is_negative { 0xff } else { 0 };
    while below != BigInt::ZERO {
        let digits = (&above / &below).to_bytes_be().1;
        let len = (digits.len() as u32).to_be_bytes();
        out.extend(len.iter().chain(&digits).map(|byte| byte ^ flip));
        (below, above, flip) = (&above % &below, below, !flip);
    }
    out.push(BEYOND ^ flip);
}

/// Returns the greatest float that is not above a positive fraction, and whether it is equal.
fn truncated(numerator: &BigInt, denominator: &BigInt) -> (f64, bool) {
    let mut exponent = (numerator.bits() as i64 - denominator.bits() as i64 - 53).max(-1074);
    while exponent <= 971 {
        let (above, below) = (numerator << (-exponent).max(0), denominator << exponent.max(0));
        if let Ok(digits @ ..0x20_0000_0000_0000) = u64::try_from(&above / &below) {
            let bits = (((exponent + 1074) as u64) << 52) + digits;
            return (f64::from_bits(bits), above % below == BigInt::ZERO);
        }
        exponent += 1;
    }
    (f64::MAX, false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_term::text::{Dialect, read};

    fn key(term: &Term) -> Vec<u8> {
        let mut out = Vec::new();
        write(term, &mut out);
        out
    }

    #[test]
    fn terms_ascend_and_equal_numbers_share_a_key() {
        let huge = "9".repeat(400);
        let rows = format!(
            "_ '$float'('-inf') -{huge} -1.0e300 -9007199254740993 -9007199254740992=-9007199254740992.0 -1=-1.0 0=0.0 \
             5.0e-324 1=1.0 1.5 2 10 9007199254740993 9007199254740994=9007199254740994.0 9223372036854775807 \
             9223372036854775808=9223372036854775808.0 1.0e308 {huge} '$float'(inf) '' a ab b é [] [1] [1,2] [2] \"a\" [a,1] \
             \"ab\" \"b\" z(1) z(a) 1-2 1.5-1 2-1 date(2026,9,1) date(2026,10,1)"
        );
        let mut before = vec![END];
        for row in rows.split(' ') {
            let keys: Vec<_> =
                row.split('=').map(|it| key(&read(it, Dialect::Scryer).unwrap())).collect();
            assert!(before < keys[0] && !keys[0].starts_with(&before), "{row}");
            assert_eq!(keys.first(), keys.last(), "{row}");
            before.clone_from(&keys[0]);
        }
        assert_eq!(key(&1.into()), [2, 0xbf, 0xf0, 0, 0, 0, 0, 0, 0, 0]);
    }

    proptest! {
        #[test]
        fn fractions_compare_by_value(
            (a, b, c, d) in (-40i64..40, 1i64..12, -40i64..40, 1i64..12),
            shift in prop::sample::select(vec![0i128, 1 << 52, 1 << 80, -1 << 80]),
        ) {
            let of = |n: i64, d: i64| key(&Term::rational(BigInt::from(shift) * d + n, d.into()).unwrap());
            prop_assert_eq!(of(a, b).cmp(&of(c, d)), (a * d).cmp(&(c * b)));
        }
    }
}
