//! The arithmetic of SWI-Prolog 9 and 10 with their default flags, as far as these agree.

use super::exact::{self, Fault, Value, finite, float};
use crate::number::Number;
use std::cmp::Ordering;

pub(super) fn apply(name: &str, args: &[Number]) -> Value {
    let is_nan = |x: &Number| matches!(x, Number::Float(f) if f.is_nan());
    match (name, args) {
        ("inf", []) => Ok(Number::Float(f64::INFINITY)),
        ("nan", []) => Ok(Number::Float(f64::NAN)),
        _ if args.iter().any(is_nan) => Err(Fault::Uncertain("nan")),
        ("min" | "max", [x, y]) => extreme(name == "max", x, y),
        ("+" | "-" | "abs" | "sign", [_]) => exact::apply(name, args),
        _ if !args.iter().all(Number::is_finite) => Err(Fault::Uncertain("infinity")),
        ("/", [x, y]) if y.sign() == 0 => match x.sign() == 0 && (x.is_float() || y.is_float()) {
            true => Err(Fault::Undefined),
            false => Err(Fault::ZeroDivisor),
        },
        ("+" | "-" | "*" | "/", [x, y]) if x.is_float() || y.is_float() => of_floats(name, x, y),
        ("/", [x, y]) if exact::divides(x, y) => exact::apply("//", args),
        ("/", [x, y]) if x.is_integer() && y.is_integer() => of_floats(name, x, y),
        ("rdiv", [x @ Number::Float(_), _] | [_, x @ Number::Float(_)]) => {
            Err(Fault::Type("rational", x.clone()))
        }
        ("rdiv", [x, y]) => exact::of_fractions(name, x, y).map(Number::simplified),
        // Within an expression a whole result stays a rational, so that `(1r2+1r2)/3` is `1r3`.
        ("+" | "-" | "*" | "/", [x, y]) => exact::of_fractions(name, x, y),
        ("**" | "^", [x, y]) => power(x, &y.clone().simplified()),
        ("integer", [_]) => exact::apply("round", args),
        ("float_integer_part", [Number::Float(f)]) => float(f.trunc()),
        ("float_integer_part", [_]) => exact::apply("truncate", args),
        ("float_fractional_part", [Number::Float(f)]) => float(f.fract().copysign(*f)),
        ("float_fractional_part", [x]) => apply("-", &[x.clone(), exact::apply("truncate", args)?]),
        _ => exact::apply(name, &args.iter().cloned().map(Number::simplified).collect::<Vec<_>>()),
    }
}

fn of_floats(name: &str, x: &Number, y: &Number) -> Value {
    exact::of_floats(name, finite(x.to_float())?, finite(y.to_float())?)
}

/// Of equal numbers it is the float. But -0.0 is less than the other zeros.
fn extreme(is_max: bool, x: &Number, y: &Number) -> Value {
    let is_minus_zero =
        |x: &Number| matches!(x, Number::Float(f) if *f == 0.0 && f.is_sign_negative());
    let takes_x = match x.compare(y) {
        Some(Ordering::Equal) if is_minus_zero(x) || is_minus_zero(y) => is_minus_zero(x) != is_max,
        // Version 9.0 throws for `max(inf, inf)`.
        Some(Ordering::Equal) if !(x.is_finite() && y.is_finite()) => {
            return Err(Fault::Uncertain("infinity"));
        }
        Some(Ordering::Equal) => x.is_float(),
        order => order.is_some_and(Ordering::is_gt) == is_max,
    };
    Ok(if takes_x { x } else { y }.clone())
}

fn power(x: &Number, y: &Number) -> Value {
    match (x, y) {
        _ if y.sign() == 0 => Ok(Number::Integer(1)),
        _ if x.sign() == 0 && y.sign() < 0 => Err(Fault::ZeroDivisor),
        (Number::Integer(0 | 1), _) => Ok(x.clone()),
        // The engine looks for an exact root.
        (_, Number::Ratio(_)) => Err(Fault::Uncertain("rational_exponent")),
        (Number::Ratio(_), Number::Float(_)) if x.clone().simplified().is_integer() => {
            Err(Fault::Uncertain("rational_base"))
        }
        (Number::Float(_), _) | (_, Number::Float(_)) => of_floats("**", x, y),
        (Number::Ratio(it), _) => {
            let size = exact::apply("abs", std::slice::from_ref(y))?;
            let above = exact::power(&it.0.clone().into(), &size)?;
            let below = exact::power(&it.1.clone().into(), &size)?;
            let [above, below] = if y.sign() > 0 { [above, below] } else { [below, above] };
            exact::of_fractions("rdiv", &above, &below)
        }
        (Number::Integer(-1), _) => exact::power(x, y),
        _ if y.sign() < 0 => of_floats("**", x, y),
        _ => exact::power(x, y),
    }
}
