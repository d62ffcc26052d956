//! Numbers of any size, and what all dialects do alike with them.

use num_integer::Integer;
use num_traits::{FromPrimitive, One, Signed, ToPrimitive, Zero};
use std::cmp::Ordering;
use std::sync::Arc;
use synod_term::{BigInt, Term};

#[derive(Clone, Debug)]
pub(crate) enum Number {
    Integer(i64),
    Float(f64),
    /// An integer that exceeds 64 bits.
    Big(Arc<BigInt>),
    /// A numerator and a positive denominator in lowest terms. Only within an expression can the denominator be 1.
    Ratio(Arc<(BigInt, BigInt)>),
}

impl From<BigInt> for Number {
    fn from(n: BigInt) -> Self {
        n.to_i64().map_or_else(|| Self::Big(Arc::new(n)), Self::Integer)
    }
}

impl Number {
    /// Returns a fraction in lowest terms, as a rational even if it is whole. The denominator is not zero.
    pub(crate) fn ratio(above: BigInt, below: BigInt) -> Self {
        let common = above.gcd(&below) * below.signum();
        Self::Ratio(Arc::new((above / &common, below / common)))
    }

    /// Returns a whole rational as an integer, and any other number as it is.
    pub(crate) fn simplified(self) -> Self {
        match &self {
            Self::Ratio(it) if it.1.is_one() => it.0.clone().into(),
            _ => self,
        }
    }

    /// Returns its stored form, which keeps the sign of a zero.
    pub(crate) fn term(&self) -> Term {
        let special = |name| Term::structure("$float", [Term::atom(name)]);
        match self {
            Self::Integer(n) => Term::Integer(*n),
            Self::Float(f) if f.is_finite() => Term::Float(*f),
            Self::Float(f) if f.is_nan() => special("nan"),
            Self::Float(f) => special(if *f > 0.0 { "inf" } else { "-inf" }),
            Self::Big(n) => Term::Big(BigInt::clone(n)),
            Self::Ratio(it) => Term::rational(it.0.clone(), it.1.clone()).unwrap_or(Term::EMPTY),
        }
    }

    /// The size of what does not fit into a word.
    pub(crate) fn bits(&self) -> u64 {
        match self {
            Self::Integer(_) | Self::Float(_) => 0,
            Self::Big(n) => n.bits(),
            Self::Ratio(it) => it.0.bits().max(it.1.bits()),
        }
    }

    pub(crate) fn is_float(&self) -> bool {
        matches!(self, Self::Float(_))
    }

    pub(crate) fn is_integer(&self) -> bool {
        matches!(self, Self::Integer(_) | Self::Big(_))
    }

    pub(crate) fn is_finite(&self) -> bool {
        !matches!(self, Self::Float(f) if !f.is_finite())
    }

    /// Returns -1, 0 or 1.
    pub(crate) fn sign(&self) -> i64 {
        let of = |n: &BigInt| i64::from(n.is_positive()) - i64::from(n.is_negative());
        match self {
            Self::Integer(n) => n.signum(),
            Self::Float(f) => i64::from(*f > 0.0) - i64::from(*f < 0.0),
            Self::Big(n) => of(n),
            Self::Ratio(it) => of(&it.0),
        }
    }

    pub(crate) fn negated(&self) -> Self {
        match self {
            Self::Integer(n) => {
                n.checked_neg().map_or_else(|| (-BigInt::from(*n)).into(), Self::Integer)
            }
            Self::Float(f) => Self::Float(-f),
            Self::Big(n) => (-&**n).into(),
            Self::Ratio(it) => Self::Ratio(Arc::new((-&it.0, it.1.clone()))),
        }
    }

    /// Returns the exact value of a finite number, with a positive denominator.
    pub(crate) fn fraction(&self) -> (BigInt, BigInt) {
        match self {
            Self::Integer(n) => ((*n).into(), BigInt::one()),
            Self::Big(n) => (BigInt::clone(n), BigInt::one()),
            Self::Ratio(it) => (it.0.clone(), it.1.clone()),
            Self::Float(f) => {
                let (mut value, mut shift) = (*f, 0u32);
                while value.is_finite() && value.fract() != 0.0 {
                    (value, shift) = (value * 2.0, shift + 1);
                }
                (BigInt::from_f64(value).unwrap_or_default(), BigInt::one() << shift)
            }
        }
    }

    /// Returns the nearest float, which may be infinite.
    pub(crate) fn to_float(&self) -> f64 {
        match self {
            Self::Integer(n) => *n as f64,
            Self::Float(f) => *f,
            Self::Big(n) => n.to_f64().unwrap_or(f64::NAN),
            Self::Ratio(it) => nearest(&it.0, &it.1),
        }
    }

    /// Compares values. Beside a float, a number counts as the nearest float. `None` for NaN.
    pub(crate) fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(a), Self::Integer(b)) => Some(a.cmp(b)),
            (Self::Float(_), _) | (_, Self::Float(_)) => {
                self.to_float().partial_cmp(&other.to_float())
            }
            _ => Some(self.compare_exactly(other)),
        }
    }

    /// Compares finite numbers without rounding.
    pub(crate) fn compare_exactly(&self, other: &Self) -> Ordering {
        let ((a, b), (c, d)) = (self.fraction(), other.fraction());
        (a * d).cmp(&(c * b))
    }

    /// Whether two numbers unify.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Integer(a), Self::Integer(b)) => a == b,
            (Self::Float(a), Self::Float(b)) => a.to_bits() == b.to_bits(),
            (Self::Big(a), Self::Big(b)) => a == b,
            (Self::Ratio(a), Self::Ratio(b)) => a == b,
            _ => false,
        }
    }
}

/// Returns the float that is nearest to a fraction.
fn nearest(above: &BigInt, below: &BigInt) -> f64 {
    // The quotient has more bits than a float, and its last one says whether anything remains. So it is rounded once.
    let shift = 66 + below.bits() as i64 - above.bits() as i64;
    let (quotient, rest) = (above.abs() << shift.max(0)).div_rem(&(below << (-shift).max(0)));
    let quotient = quotient | BigInt::from(u8::from(!rest.is_zero()));
    // In two steps, since 2^-shift may be no float.
    let half = (-shift / 2).clamp(-1100, 1100) as i32;
    let other = (-shift - i64::from(half)).clamp(-1100, 1100) as i32;
    let value = quotient.to_f64().unwrap_or(f64::NAN) * 2f64.powi(half) * 2f64.powi(other);
    if above.is_negative() { -value } else { value }
}
