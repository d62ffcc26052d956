//! Templates of events: `deposit(Name, Amount)`. Each variable is a column.

use synod_term::Term;
use synod_term::text::{self, Dialect};

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Not specified: numbers if all of its cells are numbers, atoms if none is.
    Auto,
    Atom,
    String,
    Number,
    /// Prolog text, which is read as data.
    Term,
    /// Any value of JSON, as the term that `json_text/2` makes of it.
    Json,
    /// The same of a whole line.
    Line,
}

/// The types as a template names them, as in `deposit(Name:string, Amount:number)`.
const KINDS: [(&str, Kind); 6] = [
    ("atom", Kind::Atom),
    ("string", Kind::String),
    ("number", Kind::Number),
    ("term", Kind::Term),
    ("json", Kind::Json),
    ("line", Kind::Line),
];

impl Kind {
    pub(super) fn name(self) -> &'static str {
        KINDS.iter().find(|(_, kind)| *kind == self).map_or("", |(name, _)| name)
    }
}

/// Splits a cell of a header, such as `Name:string`, into the name and the type.
pub(super) fn typed(cell: &str) -> (&str, Kind) {
    let split = cell.trim().rsplit_once(':').and_then(|(name, of)| {
        Some((name, KINDS.iter().find(|(it, kind)| *it == of && *kind != Kind::Line)?.1))
    });
    split.unwrap_or((cell.trim(), Kind::Auto))
}

/// A column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Column {
    /// The variable's name.
    pub(crate) name: String,
    pub(crate) kind: Kind,
    variable: u32,
}

/// A term whose variables are columns.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    /// The term, without the types.
    term: Term,
    columns: Vec<Column>,
    /// Whether a row must have no other columns.
    pub(super) takes_all: bool,
}

impl Template {
    /// Parses a template. It is a compound with at least one variable.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let read = text::read_named_as_written(text, Dialect::Scryer).map_err(|e| {
            format!("line {}, column {}: syntax error: {}", e.line, e.column, e.what)
        })?;
        let mut columns: Vec<Column> = Vec::new();
        for (name, variable) in read.variables {
            columns.push(Column { name, kind: Kind::Auto, variable });
        }
        let term = without_kinds(&read.term, &mut columns)?;
        match &term {
            Term::Compound(..) if !columns.is_empty() => {
                Ok(Self { term, columns, takes_all: false })
            }
            _ => Err(format!(
                "`{text}` is no template: that is a term with a variable a column, as in deposit(Name, Amount)"
            )),
        }
    }

    /// Returns the template with an argument for each of these columns.
    pub(super) fn of_all(name: &str, columns: Vec<String>) -> Result<Self, String> {
        let column = |(variable, name)| Column { name, kind: Kind::Auto, variable };
        let columns: Vec<_> = (0..).zip(columns).map(column).collect();
        let term = Term::compound(name, columns.iter().map(|it| Term::Var(it.variable)).collect());
        Ok(Self { term: term.map_err(|e| e.to_string())?, columns, takes_all: true })
    }

    /// Returns the template whose term is in one column.
    pub(super) fn whole(name: &str) -> Self {
        let columns = vec![Column { name: name.to_owned(), kind: Kind::Term, variable: 0 }];
        Self { term: Term::Var(0), columns, takes_all: false }
    }

    /// Gives types to the columns that have none.
    pub(super) fn default_kinds(&mut self, kinds: impl Iterator<Item = Kind>) {
        for (column, kind) in self.columns.iter_mut().zip(kinds) {
            if column.kind == Kind::Auto {
                column.kind = kind;
            }
        }
    }

    /// The columns, in the order in which they first occur.
    pub(crate) fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// The functor of its events, as the filter of a log takes it.
    pub(crate) fn functor(&self) -> Option<String> {
        let (name, arity) = self.term.predicate()?;
        Some(format!("{}/{arity}", Term::atom(name)))
    }

    /// Returns the term with these values, one for each column.
    pub(crate) fn fill(&self, values: &[Term]) -> Result<Term, String> {
        let value = |variable: u32| {
            let nth = self.columns.iter().position(|column| column.variable == variable);
            nth.and_then(|nth| Some(apart(values.get(nth)?.clone(), nth)))
        };
        replace(&self.term, &|variable| value(variable).unwrap_or(Term::Var(variable)))
    }

    /// Returns the value of each column in an event; `None` if the event does not match.
    pub(crate) fn values<'a>(&self, event: &'a Term) -> Option<Vec<&'a Term>> {
        let mut found = vec![None; self.columns.len()];
        self.match_term(&self.term, event, &mut found).then_some(())?;
        found.into_iter().collect()
    }

    fn match_term<'a>(
        &self,
        template: &Term,
        event: &'a Term,
        found: &mut [Option<&'a Term>],
    ) -> bool {
        match (template, event) {
            (Term::Var(variable), value) => {
                let nth = self.columns.iter().position(|column| column.variable == *variable);
                // `_` matches anything.
                let Some(nth) = nth else { return true };
                let kind_fits = match self.columns[nth].kind {
                    Kind::Auto | Kind::Term => true,
                    Kind::Atom => matches!(value, Term::Atom(_)),
                    Kind::String => matches!(value, Term::String(_)) || value == &Term::EMPTY,
                    Kind::Number => is_number(value),
                    Kind::Json | Kind::Line => synod_json::to_text(value).is_ok(),
                };
                let same = found[nth].is_none_or(|before| before == value);
                found[nth] = Some(value);
                kind_fits && same
            }
            (Term::Compound(name, args), Term::Compound(of, values)) => {
                name == of
                    && args.len() == values.len()
                    && args.iter().zip(values).all(|(arg, v)| self.match_term(arg, v, found))
            }
            (Term::List(items), Term::List(values)) => {
                items.len() == values.len()
                    && items.iter().zip(values).all(|(item, v)| self.match_term(item, v, found))
            }
            (template, event) => template.clone().normalized() == event.clone().normalized(),
        }
    }
}

/// Whether a term is a number.
pub(crate) fn is_number(term: &Term) -> bool {
    matches!(term, Term::Integer(_) | Term::Big(_) | Term::Rational(_) | Term::Float(_))
}

/// Replaces `Variable:kind` by the variable, and sets the kind of its column.
fn without_kinds(term: &Term, columns: &mut [Column]) -> Result<Term, String> {
    let typed = match term {
        Term::Compound(colon, args) if &**colon == ":" => match args.as_slice() {
            [Term::Var(variable), Term::Atom(kind)] => Some((*variable, kind)),
            _ => None,
        },
        _ => None,
    };
    if let Some((variable, kind)) = typed {
        let Some((_, kind)) = KINDS.iter().find(|(name, _)| **name == **kind) else {
            let known: Vec<_> = KINDS.iter().map(|(name, _)| *name).collect();
            return Err(format!("{kind} is no type of a column: those are {}", known.join(", ")));
        };
        if let Some(column) = columns.iter_mut().find(|column| column.variable == variable) {
            column.kind = *kind;
        }
        return Ok(Term::Var(variable));
    }
    rebuild(term, &mut |part| without_kinds(part, columns))
}

fn replace(term: &Term, value: &impl Fn(u32) -> Term) -> Result<Term, String> {
    match term {
        Term::Var(variable) => Ok(value(*variable)),
        term => rebuild(term, &mut |part| replace(part, value)),
    }
}

/// Builds a term again from its changed parts.
fn rebuild(
    term: &Term,
    change: &mut impl FnMut(&Term) -> Result<Term, String>,
) -> Result<Term, String> {
    let mut all = |parts: &[Term]| parts.iter().map(&mut *change).collect::<Result<Vec<_>, _>>();
    Ok(match term {
        Term::Compound(name, args) => Term::Compound(name.clone(), all(args)?),
        Term::List(items) => Term::List(all(items)?),
        Term::Partial(items, tail) => {
            let mut list = Term::partial(all(items)?, change(tail)?);
            list.spell_like(&Term::List(vec![Term::Var(0)]));
            list
        }
        term => term.clone(),
    })
}

/// Gives the open tags in a cell numbers of their own, so that the dicts of two cells do not share one.
fn apart(mut value: Term, column: usize) -> Term {
    let (mut pending, mut next) = (Vec::new(), Some(&mut value));
    while let Some(part) = next {
        let is_dict = matches!(part.reserved(), Some(synod_term::Reserved::Dict(..)));
        for part in part.parts_mut() {
            match part {
                // A term has fewer variables than bytes.
                Term::Var(n) if is_dict => {
                    *n = n.wrapping_add(((column + 1) * synod_term::MAX_TERM_BYTES) as u32)
                }
                part => pending.push(part),
            }
        }
        next = pending.pop();
    }
    value
}
