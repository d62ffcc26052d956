//! The arithmetic of Scryer Prolog 0.10, and what `library(swi)` changes of it (`prolog/lib/scryer/swi/expand.pl`).

use super::exact::{self, Fault, Value, finite, float};
use crate::dialect::Dialect;
use crate::number::Number;
use std::cmp::Ordering;
use std::f64::consts;

/// The reason for values and errors that are left to the machine.
pub(super) const FAULT: &str = "scryer_arithmetic";
/// The machine rounds this float to its negative.
const FIRST_BOXED: f64 = (1u64 << 55) as f64;

/// Whether the machine may turn an integer into another float than the nearest: it overlooks the 55th bit of a long one.
pub(super) fn is_misrounded(x: &Number) -> bool {
    matches!(x, Number::Big(n) if n.bits() > 128 && n.trailing_zeros() == Some(n.bits() - 55))
}

/// Whether checks leave a value undecided. The machine gets it wrong without Synod's corrections, and logs have such verdicts.
pub(super) fn is_undecided(name: &str, args: &[Number]) -> bool {
    match (name, args) {
        (">>" | "<<", [Number::Integer(..0), y]) => {
            y.is_integer()
                && (y.sign() > 0) == (name == ">>")
                && y.to_float().abs() >= f64::from(i64::BITS)
        }
        ("floor" | "ceiling" | "round" | "truncate" | "integer", [Number::Float(f)]) => {
            f.abs() == FIRST_BOXED
        }
        _ => false,
    }
}

fn to_float(x: &Number) -> Result<f64, Fault> {
    if is_misrounded(x) { Err(Fault::Uncertain(FAULT)) } else { finite(x.to_float()) }
}

pub(super) fn apply(name: &str, args: &[Number]) -> Value {
    match (name, args) {
        ("+" | "-" | "*", [x, y]) if x.is_float() || y.is_float() => {
            exact::of_floats(name, to_float(x)?, to_float(y)?)
        }
        ("+" | "-" | "*" | "rdiv", [x, y]) => exact::of_fractions(name, x, y),
        ("/" | "$divide", [_, y]) if y.sign() == 0 => Err(Fault::ZeroDivisor),
        ("/" | "$divide", [x, y]) => exact::of_floats("/", to_float(x)?, to_float(y)?),
        ("^" | "**" | "$power", [x, y]) if x.sign() == 0 && y.sign() < 0 => Err(Fault::Undefined),
        ("^", [x, y]) if x.is_integer() && y.is_integer() => exact::power(x, y),
        ("^" | "**" | "$power", [x, y]) => exact::of_floats(name, to_float(x)?, to_float(y)?),
        ("min" | "max", [x, y]) => extreme(name == "max", x, y),
        // Which operand the machine blames, and in whose name, differs among these.
        (">>" | "<<" | "gcd", [x, y]) if !x.is_integer() && (!y.is_integer() || y.sign() < 0) => {
            Err(Fault::Uncertain(FAULT))
        }
        ("atan2", [x, y]) if x.sign() == 0 && y.sign() == 0 => Err(Fault::Undefined),
        // A zero loses its sign when it is stored, which the machine does in some expressions only.
        ("atan2", [Number::Float(f), _]) if *f == 0.0 && f.is_sign_negative() => {
            Err(Fault::Uncertain(FAULT))
        }
        ("atan2", [x, y]) => float(to_float(x)?.atan2(to_float(y)?)),
        ("sqrt", [x]) if x.sign() < 0 => Err(Fault::Undefined),
        (_, [x]) => match of_float(name) {
            Some(function) => float(function(to_float(x)?)),
            None => exact::apply(name, args),
        },
        _ => exact::apply(name, args),
    }
}

fn of_float(name: &str) -> Option<fn(f64) -> f64> {
    Some(match name {
        "float" => |f| f,
        "sqrt" => f64::sqrt,
        "sin" => f64::sin,
        "cos" => f64::cos,
        "tan" => f64::tan,
        "asin" => f64::asin,
        "acos" => f64::acos,
        "atan" => f64::atan,
        "exp" => f64::exp,
        "log" => |f| f.ln() / consts::E.ln(),
        "float_integer_part" => f64::trunc,
        "float_fractional_part" => f64::fract,
        _ => return None,
    })
}

/// Numbers of different types are compared as floats, and equal ones give the float.
fn extreme(is_max: bool, x: &Number, y: &Number) -> Value {
    let are_alike =
        matches!((x, y), (Number::Ratio(_), Number::Ratio(_))) || x.is_integer() && y.is_integer();
    let order = match are_alike {
        true => x.compare_exactly(y),
        false => match to_float(x)?.partial_cmp(&to_float(y)?) {
            Some(Ordering::Equal) | None => return float(if is_max { y } else { x }.to_float()),
            Some(order) => order,
        },
    };
    Ok(if order.is_gt() == is_max { x } else { y }.clone())
}

/// Whether `library(swi)` evaluates a function itself.
pub(super) fn is_of_library(name: &str, arity: usize) -> bool {
    matches!(
        (name, arity),
        ("random_float" | "cputime" | "realtime", 0)
            | ("max_integer" | "min_integer" | "max_tagged_integer", 0)
            | ("integer" | "random" | "succ" | "cot" | "log2" | "log10" | "msb", 1)
            | ("/" | "**" | "plus" | "atan" | "log" | "copysign", 2)
    )
}

pub(super) fn apply_with_library(name: &str, args: &[Number]) -> Value {
    let log = |x: &Number| apply("log", std::slice::from_ref(x));
    let is_whole_ratio = |x: &Number| !x.is_integer() && x.clone().simplified().is_integer();
    match (name, args) {
        // `integer/1` holds for it, and the machine's functions on integers refuse it.
        ("/" | "**", _) if args.iter().any(is_whole_ratio) => Err(Fault::Uncertain(FAULT)),
        ("/", [x, y]) if exact::divides(x, y) => apply("//", args),
        ("**", [x, y]) if x.is_integer() && y.is_integer() && y.sign() >= 0 => apply("^", args),
        ("/" | "**", [_, _]) => apply(name, args),
        ("integer", [_]) => apply("round", args),
        ("max_integer", []) => Ok(Number::Integer(i64::MAX)),
        ("min_integer", []) => Ok(Number::Integer(i64::MIN)),
        ("max_tagged_integer", []) => Ok(Number::Integer((1 << 60) - 1)),
        ("succ", [x]) => apply("+", &[x.clone(), Number::Integer(1)]),
        ("plus", [_, _]) => apply("+", args),
        ("atan", [_, _]) => apply("atan2", args),
        ("cot", [_]) => apply("/", &[Number::Integer(1), apply("tan", args)?]),
        ("log", [base, x]) => apply("/", &[log(x)?, log(base)?]),
        ("log2" | "log10", [x]) => {
            let base = Number::Integer(if name == "log2" { 2 } else { 10 });
            let quotient = apply("/", &[log(x)?, log(&base)?])?;
            let whole = apply("round", std::slice::from_ref(&quotient))?;
            let power = match whole.sign() < 0 {
                true => {
                    apply("rdiv", &[Number::Integer(1), exact::power(&base, &whole.negated())?])
                }
                false => exact::power(&base, &whole),
            };
            match power?.compare(x) == Some(Ordering::Equal) {
                true => float(whole.to_float()),
                false => Ok(quotient),
            }
        }
        ("copysign", [x, y]) => {
            let size = apply("abs", std::slice::from_ref(x))?;
            Ok(if y.sign() < 0 { size.negated() } else { size })
        }
        ("msb", [x]) if x.is_integer() && x.sign() > 0 => {
            Ok(Number::Integer(x.fraction().0.bits() as i64 - 1))
        }
        _ if is_of_library(name, args.len()) => Err(Fault::Uncertain("function")),
        _ => apply(name, args),
    }
}

/// Returns the predicate indicator in the machine's error for a fault; `None` if that is not certain.
pub(super) fn context<'a>(
    dialect: Dialect,
    name: &'a str,
    args: &[Number],
    fault: &Fault,
) -> Option<(&'a str, u32)> {
    let is_composed = dialect == Dialect::ScryerSwi && is_of_library(name, args.len());
    Some(match (name, args, fault) {
        (.., Fault::NotEvaluable) => ("is", 2),
        // It is `is/2` in a goal that was built at run time.
        ("**", [x, _], _) if x.sign() == 0 => return None,
        ("/" | "**", ..) => (name, 2),
        _ if is_composed => return None,
        ("^", [x, _], Fault::Undefined) if x.sign() < 0 => (name, 2),
        ("div", ..) => ("mod", 2),
        // The machine may name it with two arguments.
        ("\\", ..) => return None,
        ("min" | "max", ..) | (.., Fault::ZeroDivisor | Fault::Type(..)) => {
            (name, args.len() as u32)
        }
        _ => ("is", 2),
    })
}
