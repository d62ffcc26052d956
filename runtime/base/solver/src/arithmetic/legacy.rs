//! The arithmetic of the invariants and key rules that Synod 0.2 and 0.3 have stored. It must never change.

use super::exact::{self, Fault, Value};
use crate::number::Number;
use std::cmp::Ordering;

const UNARY: [&str; 10] =
    ["-", "+", "abs", "sign", "float", "sqrt", "floor", "ceiling", "round", "truncate"];
/// `$quotient` stands for `/` in the programs of SWI-Prolog.
const BINARY: &str = "$quotient + - * / // div mod rem rdiv min max ^ /\\ \\/";

pub(super) fn is_function(name: &str, arity: usize) -> bool {
    arity == 1 && UNARY.contains(&name) || arity == 2 && BINARY.split(' ').any(|it| it == name)
}

pub(super) fn apply(name: &str, args: &[Number]) -> Value {
    let value = match (name, args) {
        ("$quotient", [x, y]) => apply(if exact::divides(x, y) { "//" } else { "/" }, args),
        ("min", [x, y]) => Ok(if x.compare(y) == Some(Ordering::Greater) { y } else { x }.clone()),
        ("max", [x, y]) => Ok(if x.compare(y) == Some(Ordering::Less) { y } else { x }.clone()),
        ("/" | "//" | "div" | "mod" | "rem", [_, y]) if y.sign() == 0 => Err(Fault::ZeroDivisor),
        ("+" | "-" | "*" | "/" | "^", [x, y]) if name == "/" || x.is_float() || y.is_float() => {
            exact::of_floats(name, x.to_float(), y.to_float())
        }
        ("+" | "-" | "*" | "rdiv", [x, y]) => exact::of_fractions(name, x, y),
        ("^", [x @ Number::Ratio(_), _] | [_, x @ Number::Ratio(_)]) => {
            Err(Fault::Type("integer", x.clone()))
        }
        ("^", [x, y]) if y.sign() < 0 => Err(Fault::Type("float", x.clone())),
        ("^", [_, y]) if y.to_float() > f64::from(u32::MAX) => Err(Fault::TooLarge),
        ("^", [x, y]) => exact::power(x, y),
        _ => exact::apply(name, args),
    };
    Ok(match value? {
        // This turns -0.0 into 0.0.
        Number::Float(f) => Number::Float(f + 0.0),
        exact => exact.simplified(),
    })
}
