//! The functions that all dialects have alike, mostly since their results are exact.

use crate::number::Number;
use num_integer::Integer;
use num_traits::{Signed, ToPrimitive};
use std::f64::consts;
use synod_term::{BigInt, MAX_INTEGER_BYTES, MAX_RATIONAL_BYTES};

/// The bits of the largest integer, which is the largest that can be stored.
const MAX_BITS: u64 = 8 * MAX_INTEGER_BYTES as u64;
/// The same for each part of a rational. Reducing one takes quadratic time.
const MAX_RATIO_BITS: u64 = 8 * MAX_RATIONAL_BYTES as u64;

/// Why a function has no value.
#[derive(Clone, Debug)]
pub(super) enum Fault {
    ZeroDivisor,
    Undefined,
    FloatOverflow,
    /// The type that is expected, and the culprit.
    Type(&'static str, Number),
    NotEvaluable,
    /// The engine may have a value, which exceeds the solver's limits.
    TooLarge,
    /// What the engine does depends on its version or on how it has compiled the goal.
    Uncertain(&'static str),
}

pub(super) type Value = Result<Number, Fault>;

/// Returns the most usual results without an allocation.
pub(super) fn small(name: &str, a: i64, b: i64) -> Option<i64> {
    match name {
        "+" => a.checked_add(b),
        "-" => a.checked_sub(b),
        "*" => a.checked_mul(b),
        "//" => a.checked_div(b),
        "rem" => a.checked_rem(b),
        "mod" if b > 0 => a.checked_rem_euclid(b),
        "div" if b > 0 => a.checked_div_euclid(b),
        "min" => Some(a.min(b)),
        "max" => Some(a.max(b)),
        "/\\" => Some(a & b),
        "\\/" => Some(a | b),
        _ => None,
    }
}

pub(super) fn within_limits(value: Number) -> Value {
    let max = if matches!(value, Number::Ratio(_)) { MAX_RATIO_BITS } else { MAX_BITS };
    if value.bits() > max { Err(Fault::TooLarge) } else { Ok(value) }
}

pub(super) fn finite(value: f64) -> Result<f64, Fault> {
    match value {
        _ if value.is_nan() => Err(Fault::Undefined),
        _ if value.is_infinite() => Err(Fault::FloatOverflow),
        _ => Ok(value),
    }
}

pub(super) fn float(value: f64) -> Value {
    finite(value).map(Number::Float)
}

/// Applies one of the operators that work on floats.
pub(super) fn of_floats(name: &str, a: f64, b: f64) -> Value {
    float(match name {
        "+" => a + b,
        "-" => a - b,
        "*" => a * b,
        "/" => a / b,
        _ => a.powf(b),
    })
}

/// Applies `+`, `-`, `*` or `rdiv` to the exact values. Only the first three make an integer of two integers.
pub(super) fn of_fractions(name: &str, x: &Number, y: &Number) -> Value {
    let ((a, b), (c, d)) = (x.fraction(), y.fraction());
    if x.is_integer() && y.is_integer() && name != "rdiv" {
        return Ok(Number::from(match name {
            "+" => a + c,
            "-" => a - c,
            _ => a * c,
        }));
    }
    if x.bits().max(y.bits()) > MAX_RATIO_BITS {
        return Err(Fault::TooLarge);
    }
    Ok(match name {
        "+" => Number::ratio(a * &d + c * &b, b * d),
        "-" => Number::ratio(a * &d - c * &b, b * d),
        "*" => Number::ratio(a * c, b * d),
        _ if y.sign() == 0 => return Err(Fault::ZeroDivisor),
        _ => Number::ratio(a * d, b * c),
    })
}

/// Whether both are integers, and nothing remains of their division.
pub(super) fn divides(x: &Number, y: &Number) -> bool {
    match (x, y) {
        (Number::Integer(a), Number::Integer(b)) => *b != 0 && a.wrapping_rem(*b) == 0,
        _ => of_integers("rem", x, y).is_ok_and(|rest| rest.sign() == 0),
    }
}

/// Raises an integer to an integer. A negative exponent needs the base 1 or -1.
pub(super) fn power(x: &Number, y: &Number) -> Value {
    let (base, exponent) = (x.fraction().0, y.fraction().0);
    match (x, exponent.to_u32()) {
        (Number::Integer(-1), _) => Ok(Number::Integer(if exponent.is_odd() { -1 } else { 1 })),
        (Number::Integer(1), _) | (_, Some(0)) => Ok(Number::Integer(1)),
        _ if exponent.is_negative() => Err(Fault::Type("float", x.clone())),
        (Number::Integer(0), _) => Ok(Number::Integer(0)),
        (_, Some(n)) if (base.bits() - 1) * u64::from(n) <= MAX_BITS => Ok(base.pow(n).into()),
        _ => Err(Fault::TooLarge),
    }
}

/// Returns the value of a function in which no dialect differs.
pub(super) fn apply(name: &str, args: &[Number]) -> Value {
    match (name, args) {
        ("pi", []) => float(consts::PI),
        ("e", []) => float(consts::E),
        ("epsilon", []) => float(f64::EPSILON),
        ("+", [x]) => Ok(x.clone()),
        ("-", [x]) => Ok(x.negated()),
        ("abs", [Number::Float(f)]) => Ok(Number::Float(f.abs())),
        ("abs", [x]) => Ok(if x.sign() < 0 { x.negated() } else { x.clone() }),
        ("sign", [x @ Number::Float(_)]) => float(x.sign() as f64),
        ("sign", [x]) => Ok(Number::Integer(x.sign())),
        ("float", [x]) => float(x.to_float()),
        ("sqrt", [x]) if x.sign() < 0 => Err(Fault::Undefined),
        ("sqrt", [x]) => float(x.to_float().sqrt()),
        ("floor" | "ceiling" | "round" | "truncate", [x]) => Ok(rounded(name, x)),
        ("\\", [x]) => Ok((!integer(x)?).into()),
        ("//" | "rem" | "div" | "mod" | "/\\" | "\\/" | "xor" | "gcd" | "<<" | ">>", [x, y]) => {
            of_integers(name, x, y)
        }
        _ => Err(Fault::NotEvaluable),
    }
}

fn rounded(name: &str, x: &Number) -> Number {
    if let Number::Float(f) = x {
        let whole = match name {
            "floor" => f.floor(),
            "ceiling" => f.ceil(),
            "round" => f.round(),
            _ => f.trunc(),
        };
        return whole.to_i64().map_or_else(|| x.fraction().0.into(), Number::Integer);
    }
    let (a, b) = x.fraction();
    Number::from(match name {
        "floor" => a.div_floor(&b),
        "ceiling" => a.div_ceil(&b),
        "round" => (a * 2 + &b * x.sign()) / (b * 2),
        _ => a / b,
    })
}

fn integer(x: &Number) -> Result<BigInt, Fault> {
    if x.is_integer() { Ok(x.fraction().0) } else { Err(Fault::Type("integer", x.clone())) }
}

fn of_integers(name: &str, x: &Number, y: &Number) -> Value {
    let (a, b) = (integer(x)?, integer(y)?);
    Ok(Number::from(match name {
        "/\\" => a & b,
        "\\/" => a | b,
        "xor" => a ^ b,
        "gcd" if a.bits().max(b.bits()) > MAX_RATIO_BITS => return Err(Fault::TooLarge),
        "gcd" => a.gcd(&b),
        "<<" | ">>" => {
            let bits = b.abs().to_u64().unwrap_or(u64::MAX);
            match (name == "<<") != b.is_negative() {
                true if bits > MAX_BITS => return Err(Fault::TooLarge),
                true => a << bits,
                false => a >> bits.min(2 * MAX_BITS),
            }
        }
        _ if y.sign() == 0 => return Err(Fault::ZeroDivisor),
        "//" => a / b,
        "rem" => a % b,
        "div" => a.div_floor(&b),
        _ => a.mod_floor(&b),
    }))
}
