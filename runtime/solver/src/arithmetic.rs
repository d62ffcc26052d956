//! Arithmetic on integers of 64 bits and floats. Larger numbers, rationals and errors are the machine's.

use crate::program::{Comparison, Shape};
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, Store, Symbol};
use std::cmp::Ordering;

/// Integers up to here are floats without loss.
const MAX_EXACT: u64 = 1 << 53;
/// Levels of an expression.
const MAX_LEVELS: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Number {
    Integer(i64),
    Float(f64),
}

impl From<Number> for Cell {
    fn from(number: Number) -> Self {
        match number {
            Number::Integer(n) => Self::Integer(n),
            Number::Float(f) => Self::Float(f),
        }
    }
}

impl Number {
    fn float(self) -> Result<f64, Beyond> {
        match self {
            Self::Integer(n) if n.unsigned_abs() <= MAX_EXACT => Ok(n as f64),
            Self::Integer(_) => Err(Beyond),
            Self::Float(f) => Ok(f),
        }
    }

    /// Compares two numbers by value.
    fn is(self, how: Comparison, other: Self) -> Result<bool, Beyond> {
        let order = match (self, other) {
            (Self::Integer(a), Self::Integer(b)) => a.cmp(&b),
            (a, b) => a.float()?.partial_cmp(&b.float()?).ok_or(Beyond)?,
        };
        Ok(match how {
            Comparison::Equal => order == Ordering::Equal,
            Comparison::Unequal => order != Ordering::Equal,
            Comparison::Less => order == Ordering::Less,
            Comparison::AtMost => order != Ordering::Greater,
            Comparison::Greater => order == Ordering::Greater,
            Comparison::AtLeast => order != Ordering::Less,
        })
    }
}

/// `is/2` for a term of a clause, whose variables begin at an address.
pub(crate) fn evaluate_shape(
    shape: &Shape,
    variables: u32,
    store: &mut Store,
) -> Result<Cell, Stop> {
    Ok(of_shape(shape, variables, store)?.into())
}

/// Compares the values of two terms of a clause.
pub(crate) fn compare_shapes(
    how: Comparison,
    [a, b]: [&Shape; 2],
    variables: u32,
    store: &mut Store,
) -> Result<bool, Stop> {
    Ok(of_shape(a, variables, store)?.is(how, of_shape(b, variables, store)?)?)
}

fn of_shape(shape: &Shape, variables: u32, store: &Store) -> Result<Number, Beyond> {
    match shape {
        Shape::Constant(cell) => of_cell(*cell, store, 0),
        Shape::Variable(n) => of_cell(Cell::Variable(variables + n), store, 0),
        Shape::Compound(name, args) => match &**args {
            [a] => one(*name, of_shape(a, variables, store)?, store),
            [a, b] => {
                let (a, b) = (of_shape(a, variables, store)?, of_shape(b, variables, store)?);
                two(*name, a, b, store)
            }
            _ => Err(Beyond),
        },
        Shape::List(..) => Err(Beyond),
    }
}

fn of_cell(cell: Cell, store: &Store, level: usize) -> Result<Number, Beyond> {
    if level > MAX_LEVELS {
        return Err(Beyond);
    }
    match store.value(cell) {
        Cell::Integer(n) => Ok(Number::Integer(n)),
        Cell::Float(f) => Ok(Number::Float(f)),
        Cell::Compound(at) => match store.at(at) {
            Cell::Functor(name, 1) => {
                one(name, of_cell(store.at(at + 1), store, level + 1)?, store)
            }
            Cell::Functor(name, 2) => {
                let a = of_cell(store.at(at + 1), store, level + 1)?;
                let b = of_cell(store.at(at + 2), store, level + 1)?;
                two(name, a, b, store)
            }
            _ => Err(Beyond),
        },
        _ => Err(Beyond),
    }
}

fn one(name: Symbol, a: Number, store: &Store) -> Result<Number, Beyond> {
    match (store.name(name), a) {
        ("+", a) => Ok(a),
        ("-", Number::Integer(a)) => whole(a.checked_neg()),
        ("-", Number::Float(a)) => finite(-a),
        ("abs", Number::Integer(a)) => whole(a.checked_abs()),
        ("abs", Number::Float(a)) => finite(a.abs()),
        ("sign", Number::Integer(a)) => whole(Some(a.signum())),
        ("\\", Number::Integer(a)) => whole(Some(!a)),
        _ => Err(Beyond),
    }
}

fn two(name: Symbol, a: Number, b: Number, store: &Store) -> Result<Number, Beyond> {
    let name = store.name(name);
    let (Number::Integer(x), Number::Integer(y)) = (a, b) else {
        let (x, y) = (a.float()?, b.float()?);
        return match name {
            "+" => finite(x + y),
            "-" => finite(x - y),
            "*" => finite(x * y),
            "/" if y != 0.0 => finite(x / y),
            _ => Err(Beyond),
        };
    };
    match name {
        "+" => whole(x.checked_add(y)),
        "-" => whole(x.checked_sub(y)),
        "*" => whole(x.checked_mul(y)),
        "/" if y != 0 => finite(a.float()? / b.float()?),
        "//" => whole(x.checked_div(y)),
        "rem" => whole(x.checked_rem(y)),
        "mod" => match y {
            0 => Err(Beyond),
            // The result has the sign of the divisor.
            y => {
                let rest = x.checked_rem(y).ok_or(Beyond)?;
                let has_other_sign = rest != 0 && (rest < 0) != (y < 0);
                whole(Some(if has_other_sign { rest + y } else { rest }))
            }
        },
        "min" => whole(Some(x.min(y))),
        "max" => whole(Some(x.max(y))),
        "/\\" => whole(Some(x & y)),
        "\\/" => whole(Some(x | y)),
        _ => Err(Beyond),
    }
}

fn whole(n: Option<i64>) -> Result<Number, Beyond> {
    n.map(Number::Integer).ok_or(Beyond)
}

/// A result that is a term: no infinity, and no negative zero, which the machine tells from zero.
fn finite(f: f64) -> Result<Number, Beyond> {
    match f.is_finite() && !(f == 0.0 && f.is_sign_negative()) {
        true => Ok(Number::Float(f)),
        false => Err(Beyond),
    }
}
