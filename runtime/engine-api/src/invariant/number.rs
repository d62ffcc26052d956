//! Numbers and their arithmetic: exact for integers of any size and for rationals.

use std::cmp::Ordering;
use std::sync::Arc;
use synod_term::{BigInt, MAX_INTEGER_BYTES, Term};

const MAX_BITS: u64 = 8 * MAX_INTEGER_BYTES as u64;
const UNARY: [&str; 10] =
    ["-", "+", "abs", "sign", "float", "sqrt", "floor", "ceiling", "round", "truncate"];
const BINARY: [&str; 15] = [
    "$quotient",
    "+",
    "-",
    "*",
    "/",
    "//",
    "div",
    "mod",
    "rem",
    "rdiv",
    "min",
    "max",
    "^",
    "/\\",
    "\\/",
];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Number {
    Small(i64),
    Float(f64),
    /// A large integer or a rational.
    Exact(Arc<Term>),
}

pub(super) fn is_function(name: &str, arity: usize) -> bool {
    arity == 1 && UNARY.contains(&name) || arity == 2 && BINARY.contains(&name)
}

pub(super) fn type_error(kind: &str, culprit: Term) -> Term {
    Term::structure("type_error", [Term::atom(kind), culprit])
}

fn evaluation(what: &str) -> Term {
    Term::structure("evaluation_error", [Term::atom(what)])
}

fn exact(term: Term) -> Result<Number, Term> {
    let number = Number::of(&term).filter(|it| it.bits() <= MAX_BITS);
    number.ok_or_else(|| evaluation("int_overflow"))
}

fn integer(n: BigInt) -> Result<Number, Term> {
    exact(Term::integer(n))
}

fn ratio(above: BigInt, below: BigInt) -> Result<Number, Term> {
    match below == BigInt::from(1) {
        true => integer(above),
        false => exact(Term::rational(above, below).map_err(|_| evaluation("zero_divisor"))?),
    }
}

fn float(value: f64) -> Result<Number, Term> {
    let error = || evaluation(if value.is_nan() { "undefined" } else { "float_overflow" });
    value.is_finite().then_some(Number::Float(value + 0.0)).ok_or_else(error)
}

fn modulo(a: &BigInt, b: &BigInt) -> BigInt {
    (a % b + b) % b
}

fn floor(a: &BigInt, b: &BigInt) -> BigInt {
    (a - modulo(a, b)) / b
}

impl Number {
    pub(super) fn of(term: &Term) -> Option<Self> {
        match term {
            Term::Integer(n) => Some(Self::Small(*n)),
            Term::Float(n) => Some(Self::Float(*n)),
            Term::Big(_) | Term::Rational(_) => Some(Self::Exact(Arc::new(term.clone()))),
            _ => None,
        }
    }

    pub(super) fn term(&self) -> Term {
        match self {
            Self::Small(n) => Term::Integer(*n),
            Self::Float(n) => Term::Float(*n + 0.0),
            Self::Exact(term) => Term::clone(term),
        }
    }

    /// The size of what does not fit into a word.
    pub(super) fn bits(&self) -> u64 {
        let Self::Exact(_) = self else { return 0 };
        let (above, below) = self.fraction();
        above.bits().max(below.bits())
    }

    pub(super) fn is_float(&self) -> bool {
        matches!(self, Self::Float(_))
    }

    pub(super) fn is_integer(&self) -> bool {
        matches!(self.term(), Term::Integer(_) | Term::Big(_))
    }

    /// The exact value, with a positive denominator.
    fn fraction(&self) -> (BigInt, BigInt) {
        let one = BigInt::from(1);
        match self.term() {
            Term::Integer(n) => (n.into(), one),
            Term::Big(n) => (n, one),
            Term::Rational(it) => (it.numerator().clone(), it.denominator().clone()),
            _ => {
                let (mut value, mut shift) = (self.to_float(), 0u32);
                while value.fract() != 0.0 {
                    (value, shift) = (value * 2.0, shift + 1);
                }
                (format!("{value:.0}").parse().unwrap_or_default(), one << shift)
            }
        }
    }

    fn to_float(&self) -> f64 {
        match self {
            Self::Small(n) => *n as f64,
            Self::Float(n) => *n,
            Self::Exact(_) => {
                let (above, below) = self.fraction();
                let digits = below.bits() as u32 / 3 + 30;
                let scaled = above * BigInt::from(10).pow(digits) / below;
                format!("{scaled}e-{digits}").parse().unwrap_or(f64::NAN)
            }
        }
    }

    /// Compares values. Beside a float, a number counts as one, as in ISO Prolog.
    pub(super) fn compare(&self, other: &Self) -> Ordering {
        if let (Self::Small(a), Self::Small(b)) = (self, other) {
            return a.cmp(b);
        }
        if self.is_float() || other.is_float() {
            return self.to_float().total_cmp(&other.to_float());
        }
        let ((a, b), (c, d)) = (self.fraction(), other.fraction());
        (a * d).cmp(&(c * b))
    }

    pub(super) fn unary(&self, name: &str) -> Result<Self, Term> {
        let sign = self.compare(&Self::Small(0)) as i8;
        match name {
            "+" => Ok(self.clone()),
            "-" => self.binary("*", &Self::Small(-1)),
            "abs" => self.binary("*", &Self::Small(sign.into())),
            "sign" if self.is_float() => float(sign.into()),
            "sign" => Ok(Self::Small(sign.into())),
            "float" => float(self.to_float()),
            "sqrt" => float(self.to_float().sqrt()),
            _ => {
                let (a, b) = self.fraction();
                integer(match name {
                    "floor" => floor(&a, &b),
                    "ceiling" => -floor(&-a, &b),
                    "round" => (a * 2 + &b * sign) / (b * 2),
                    _ => a / b,
                })
            }
        }
    }

    pub(super) fn binary(&self, name: &str, other: &Self) -> Result<Self, Term> {
        let small = match (self, name, other) {
            (Self::Small(a), "+", Self::Small(b)) => a.checked_add(*b),
            (Self::Small(a), "-", Self::Small(b)) => a.checked_sub(*b),
            (Self::Small(a), "*", Self::Small(b)) => a.checked_mul(*b),
            _ => None,
        };
        if let Some(result) = small {
            return Ok(Self::Small(result));
        }
        let has_float = self.is_float() || other.is_float();
        match name {
            "$quotient" => {
                let is_whole = self.binary("rem", other) == Ok(Self::Small(0));
                self.binary(if is_whole { "//" } else { "/" }, other)
            }
            "min" => Ok(if self.compare(other).is_le() { self } else { other }.clone()),
            "max" => Ok(if self.compare(other).is_ge() { self } else { other }.clone()),
            "/" | "//" | "div" | "mod" | "rem" if other.compare(&Self::Small(0)).is_eq() => {
                Err(evaluation("zero_divisor"))
            }
            "/" => float(self.to_float() / other.to_float()),
            "+" if has_float => float(self.to_float() + other.to_float()),
            "-" if has_float => float(self.to_float() - other.to_float()),
            "*" if has_float => float(self.to_float() * other.to_float()),
            "^" if has_float => float(self.to_float().powf(other.to_float())),
            _ => self.exactly(name, other),
        }
    }

    fn exactly(&self, name: &str, other: &Self) -> Result<Self, Term> {
        let ((a, b), (c, d)) = (self.fraction(), other.fraction());
        match name {
            "+" => ratio(a * &d + c * &b, b * d),
            "-" => ratio(a * &d - c * &b, b * d),
            "*" => ratio(a * c, b * d),
            "rdiv" => ratio(a * d, b * c),
            _ if !self.is_integer() => Err(type_error("integer", self.term())),
            _ if !other.is_integer() => Err(type_error("integer", other.term())),
            "//" => integer(a / c),
            "rem" => integer(a % c),
            "div" => integer(floor(&a, &c)),
            "mod" => integer(modulo(&a, &c)),
            "/\\" => integer(a & c),
            "\\/" => integer(a | c),
            _ if c < BigInt::ZERO => Err(type_error("float", self.term())),
            _ => match u32::try_from(&c) {
                Ok(n) if a.bits().saturating_sub(1) * u64::from(n) <= MAX_BITS => integer(a.pow(n)),
                _ => Err(evaluation("int_overflow")),
            },
        }
    }
}
