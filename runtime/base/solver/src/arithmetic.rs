//! Evaluates expressions as a dialect does. `exact` has what the dialects have in common, and each has a file for the rest.

mod exact;
mod legacy;
mod scryer;
mod swi;
#[cfg(test)]
mod tests;

use crate::dialect::Dialect;
use crate::number::Number;
use crate::program::{Comparison, Shape};
use crate::stop::Stop;
use crate::store::{Cell, Reason, Store, Symbol};
use exact::Fault;
use std::cmp::Ordering;
use synod_term::Term;

/// Levels of an expression, which is evaluated recursively.
const MAX_LEVELS: usize = 256;

/// `is/2` for a term of a clause, whose variables begin at an address.
pub(crate) fn evaluate_shape(
    dialect: Dialect,
    shape: &Shape,
    variables: u32,
    store: &mut Store,
) -> Result<Cell, Stop> {
    let operand = Operand::Shape(shape);
    let value = match (dialect, shape) {
        (Dialect::ScryerSwi, Shape::Variable(_)) => {
            Evaluation { dialect, variables, store }.value(operand, 0)?
        }
        // library(swi) expands a quotient by itself, and leaves plain operands to the machine.
        (Dialect::ScryerSwi, Shape::Compound(name, args))
            if store.name(*name) == "/"
                && args.len() == 2
                && expanded(dialect, args.iter(), store) == Dialect::Scryer =>
        {
            let mut plain = Evaluation { dialect: Dialect::Scryer, variables, store };
            let (a, b) = plain.both([&args[0], &args[1]].map(Operand::Shape), 0)?;
            Evaluation { dialect, variables, store }.apply(*name, &[a, b])?
        }
        _ => {
            let dialect = expanded(dialect, [shape], store);
            Evaluation { dialect, variables, store }.value(operand, 0)?
        }
    };
    Ok(store.number(value)?)
}

/// `is/2` for a term that was built at run time.
pub(crate) fn evaluate(dialect: Dialect, cell: Cell, store: &mut Store) -> Result<Cell, Stop> {
    let value = Evaluation { dialect, variables: 0, store }.value(Operand::Cell(cell), 0)?;
    Ok(store.number(value)?)
}

/// Combines the values of expressions by a function, from the left, in the store's dialect. `None` if there is no expression.
pub(crate) fn fold(
    function: Symbol,
    items: &[Cell],
    store: &mut Store,
) -> Result<Option<Cell>, Stop> {
    let mut evaluation = Evaluation { dialect: store.dialect, variables: 0, store };
    let mut result = None;
    for item in items {
        let value = evaluation.value(Operand::Cell(*item), 0)?;
        result = Some(match result {
            Some(so_far) => evaluation.apply(function, &[so_far, value])?,
            None => value,
        });
    }
    Ok(result.map(|it| store.number(it)).transpose()?)
}

/// Compares the values of two terms of a clause.
pub(crate) fn compare_shapes(
    dialect: Dialect,
    how: Comparison,
    sides: [&Shape; 2],
    variables: u32,
    store: &mut Store,
) -> Result<bool, Stop> {
    let dialect = expanded(dialect, sides, store);
    Evaluation { dialect, variables, store }.holds(how, sides.map(Operand::Shape))
}

/// Whether checks have a function. Those such as `sin/1` are left out: their last digit depends on the node's system.
pub fn is_function(dialect: Dialect, name: &str, arity: usize) -> bool {
    match (dialect, name, arity) {
        (Dialect::Legacy, ..) => legacy::is_function(name, arity),
        (_, "$quotient", _) => false,
        (_, "pi" | "e" | "epsilon", 0)
        | (_, "\\" | "float_integer_part" | "float_fractional_part", 1)
        | (_, "**" | "<<" | ">>" | "xor" | "gcd", 2)
        | (Dialect::ScryerSwi | Dialect::Swi, "integer", 1)
        | (Dialect::ScryerSwi, "$divide" | "$power", 2)
        | (Dialect::Swi, "inf" | "nan", 0) => true,
        _ => legacy::is_function(name, arity),
    }
}

/// Returns whose arithmetic evaluates terms of a clause: library(swi) takes only those in which it sees one of its functions.
fn expanded<'a>(
    dialect: Dialect,
    shapes: impl IntoIterator<Item = &'a Shape>,
    store: &Store,
) -> Dialect {
    fn has_function(shape: &Shape, store: &Store) -> bool {
        match shape {
            Shape::Constant(Cell::Atom(name)) => scryer::is_of_library(store.name(*name), 0),
            Shape::Compound(name, args) => {
                scryer::is_of_library(store.name(*name), args.len())
                    || args.iter().any(|arg| has_function(arg, store))
            }
            Shape::List(..) | Shape::Constant(Cell::Text(..)) => true,
            _ => false,
        }
    }
    match dialect {
        Dialect::ScryerSwi if !shapes.into_iter().any(|it| has_function(it, store)) => {
            Dialect::Scryer
        }
        dialect => dialect,
    }
}

#[derive(Clone, Copy)]
enum Operand<'a> {
    Shape(&'a Shape),
    Cell(Cell),
}

struct Evaluation<'a> {
    dialect: Dialect,
    /// Where the variables of the clause begin.
    variables: u32,
    store: &'a mut Store,
}

impl Evaluation<'_> {
    fn holds(&mut self, how: Comparison, sides: [Operand<'_>; 2]) -> Result<bool, Stop> {
        let (a, b) = self.both(sides, 0)?;
        if matches!(self.dialect, Dialect::Scryer | Dialect::ScryerSwi)
            && a.is_float() != b.is_float()
            && (scryer::is_misrounded(&a) || scryer::is_misrounded(&b))
        {
            return Err(self.store.give_up(Reason::Uncertain(scryer::FAULT)).into());
        }
        let order = a.compare(&b);
        Ok(match how {
            Comparison::Equal => order.is_some_and(Ordering::is_eq),
            Comparison::Unequal => order.is_none_or(Ordering::is_ne),
            Comparison::Less => order.is_some_and(Ordering::is_lt),
            Comparison::AtMost => order.is_some_and(Ordering::is_le),
            Comparison::Greater => order.is_some_and(Ordering::is_gt),
            Comparison::AtLeast => order.is_some_and(Ordering::is_ge),
        })
    }

    fn value(&mut self, operand: Operand<'_>, level: usize) -> Result<Number, Stop> {
        let cell = match operand {
            Operand::Cell(cell) | Operand::Shape(&Shape::Constant(cell)) => cell,
            Operand::Shape(Shape::Variable(n)) => Cell::Variable(self.variables + n),
            Operand::Shape(Shape::Compound(name, args)) => {
                return self.call(*name, args.len(), |_, n| Operand::Shape(&args[n]), level);
            }
            Operand::Shape(Shape::List(..)) => return Err(self.not_evaluable(".", 2)),
        };
        match self.store.value(cell) {
            Cell::Integer(n) => Ok(Number::Integer(n)),
            Cell::Float(f) => Ok(Number::Float(f)),
            Cell::Variable(_) => Err(Stop::error(Term::atom("instantiation_error"), "is", 2)),
            Cell::Atom(name) => self.apply(name, &[]),
            Cell::Compound(at) => {
                let (name, arity) = self.store.functor_at(at);
                let argument = |store: &Store, n| Operand::Cell(store.at(at + 1 + n as u32));
                self.call(name, arity as usize, argument, level)
            }
            other => {
                let number =
                    self.store.number_of(other).ok_or_else(|| self.not_evaluable(".", 2))?;
                self.store.spend(number.bits() as usize / 8)?;
                Ok(number)
            }
        }
    }

    fn call<'s>(
        &mut self,
        name: Symbol,
        arity: usize,
        argument: impl Fn(&Store, usize) -> Operand<'s>,
        level: usize,
    ) -> Result<Number, Stop> {
        if level > MAX_LEVELS {
            return Err(self.store.give_up(Reason::Depth).into());
        }
        match arity {
            1 => {
                let a = self.value(argument(self.store, 0), level + 1)?;
                self.apply(name, &[a])
            }
            2 => {
                let (a, b) = self.both([0, 1].map(|n| argument(self.store, n)), level + 1)?;
                self.apply(name, &[a, b])
            }
            _ => Err(self.not_evaluable(self.store.name(name), arity)),
        }
    }

    fn both(&mut self, [a, b]: [Operand<'_>; 2], level: usize) -> Result<(Number, Number), Stop> {
        match self.value(a, level) {
            Ok(a) => Ok((a, self.value(b, level)?)),
            // Which of two errors Scryer meets first depends on how it has compiled the expression.
            Err(ball @ Stop::Throw(_)) if !self.store.is_check => match self.value(b, level) {
                Err(other) if other != ball => Err(Stop::Beyond),
                _ => Err(ball),
            },
            Err(stop) => Err(stop),
        }
    }

    fn apply(&mut self, name: Symbol, args: &[Number]) -> Result<Number, Stop> {
        self.store.spend(1)?;
        let (dialect, name) = (self.dialect, self.store.name(name));
        if let [Number::Integer(a), Number::Integer(b)] = args
            && let Some(result) = exact::small(name, *a, *b)
        {
            return Ok(Number::Integer(result));
        }
        let result = match dialect {
            _ if self.store.is_check && !is_function(self.store.dialect, name, args.len()) => {
                Err(Fault::NotEvaluable)
            }
            Dialect::Scryer | Dialect::ScryerSwi
                if self.store.is_check && scryer::is_undecided(name, args) =>
            {
                Err(Fault::Uncertain(scryer::FAULT))
            }
            Dialect::Scryer => scryer::apply(name, args),
            Dialect::ScryerSwi => scryer::apply_with_library(name, args),
            Dialect::Swi => swi::apply(name, args),
            Dialect::Legacy => legacy::apply(name, args),
        };
        match result.and_then(exact::within_limits) {
            Ok(value) => {
                self.store.spend(value.bits() as usize / 8)?;
                Ok(value)
            }
            Err(fault) => Err(self.stop(fault, name, args)),
        }
    }

    fn stop(&self, fault: Fault, name: &str, args: &[Number]) -> Stop {
        let evaluation = |what| Term::structure("evaluation_error", [Term::atom(what)]);
        let formal = match &fault {
            Fault::ZeroDivisor => evaluation("zero_divisor"),
            Fault::Undefined => evaluation("undefined"),
            Fault::FloatOverflow => evaluation("float_overflow"),
            Fault::Type(kind, culprit) => {
                Term::structure("type_error", [Term::atom(*kind), culprit.term()])
            }
            Fault::NotEvaluable if !self.store.is_check && OF_SWI.contains(&name) => {
                return Stop::Beyond;
            }
            Fault::NotEvaluable => not_evaluable(name, args.len()),
            Fault::TooLarge => return self.store.give_up(Reason::Integer).into(),
            Fault::Uncertain(what) => return self.store.give_up(Reason::Uncertain(what)).into(),
        };
        match scryer::context(self.dialect, name, args, &fault) {
            Some((name, arity)) => Stop::error(formal, name, arity),
            None => Stop::Throw(Box::new(Term::structure("error", [formal, Term::Var(0)]))),
        }
    }

    /// For lists and long compounds, Scryer's error depends on what is in them. A check only has to say what is wrong.
    fn not_evaluable(&self, name: &str, arity: usize) -> Stop {
        match self.store.is_check {
            true => Stop::error(not_evaluable(name, arity), "is", 2),
            false => Stop::Beyond,
        }
    }
}

/// The machine gives a goal to `library(swi)` if one of these functions stands in its text.
const OF_SWI: [&str; 11] = [
    "atan",
    "copysign",
    "cputime",
    "integer",
    "log",
    "log10",
    "log2",
    "msb",
    "random",
    "random_float",
    "realtime",
];

fn not_evaluable(name: &str, arity: usize) -> Term {
    let culprit = Term::structure("/", [Term::atom(name), Term::integer(arity)]);
    Term::structure("type_error", [Term::atom("evaluable"), culprit])
}
