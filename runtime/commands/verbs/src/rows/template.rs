//! Templates of events: `deposit(Name, Amount)`. Each variable is a column.

use super::declared::Declared;
use synod_json::{NULL, Type};
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// The type of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Not specified: numbers if all of its cells are numbers, atoms if none is.
    Auto,
    /// A type as programs declare it.
    Of(Type),
    /// A whole line of JSON, as the term that `json_text/2` makes of it.
    Line,
}

impl Kind {
    /// Returns the type of its values, if it says one.
    pub(super) fn known(&self) -> Option<&Type> {
        match self {
            Self::Auto => None,
            Self::Of(kind) => Some(kind),
            Self::Line => Some(&Type::Json),
        }
    }
}

/// Splits a cell of a header, such as `Name:string`, into the name and the type.
pub(super) fn typed(cell: &str) -> (&str, Kind) {
    /// The most colons of a name.
    const MAX_COLONS: usize = 8;
    let cell = cell.trim();
    let split = cell.match_indices(':').take(MAX_COLONS).find_map(|(at, _)| {
        // `Unit: number` is a name.
        let text = Some(&cell[at + 1..]).filter(|it| !it.starts_with(' '))?;
        Some((&cell[..at], Kind::Of(Type::of(&text::read(text, Dialect::Scryer).ok()?).ok()?)))
    });
    split.unwrap_or((cell, Kind::Auto))
}

/// A column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Column {
    /// The variable's name.
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// Its values for an empty cell and in a row that lacks it, where its type does not decide.
    pub(super) when_empty: Option<Term>,
    pub(super) when_missing: Option<Term>,
    variable: u32,
}

impl Column {
    fn new(name: String, kind: Kind, variable: u32) -> Self {
        Self { name, kind, when_empty: None, when_missing: None, variable }
    }

    /// Whether an object of JSON may lack it.
    pub(super) fn may_be_missing(&self) -> bool {
        self.when_missing.is_some() || matches!(self.kind, Kind::Of(Type::Optional(_)))
    }
}

/// A term whose variables are columns.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    /// The term, without the types.
    term: Term,
    columns: Vec<Column>,
    /// Whether a row must have no other columns.
    pub(super) takes_all: bool,
    /// The declaration that it is made of.
    pub(super) declared: Option<Box<Declared>>,
}

impl Template {
    /// Parses a template. It is a compound with at least one variable.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let read = text::read_named_as_written(text, Dialect::Scryer).map_err(|e| {
            format!("line {}, column {}: syntax error: {}", e.line, e.column, e.what)
        })?;
        let mut columns: Vec<Column> = Vec::new();
        for (name, variable) in read.variables {
            columns.push(Column::new(name, Kind::Auto, variable));
        }
        let term = without_kinds(&read.term, &mut columns)?;
        match &term {
            Term::Compound(..) if !columns.is_empty() => {
                Ok(Self { term, columns, takes_all: false, declared: None })
            }
            _ => Err(format!(
                "`{text}` is not a template: give a term with one variable per column, as in \
                 deposit(Name, Amount)"
            )),
        }
    }

    /// Returns the template with an argument for each of these columns.
    pub(super) fn of_all(name: &str, columns: Vec<String>) -> Result<Self, String> {
        let column = |(variable, name)| Column::new(name, Kind::Auto, variable);
        let columns: Vec<_> = (0..).zip(columns).map(column).collect();
        let term = Term::compound(name, columns.iter().map(|it| Term::Var(it.variable)).collect());
        Ok(Self {
            term: term.map_err(|e| e.to_string())?,
            columns,
            takes_all: true,
            declared: None,
        })
    }

    /// Returns the template with the columns of a declaration.
    pub(super) fn of_declared(declared: &Declared) -> Result<Self, String> {
        let all = &declared.record.columns;
        let mut template =
            Self::of_all(&declared.record.name, all.iter().map(|it| it.name.clone()).collect())?;
        for (n, (column, it)) in template.columns.iter_mut().zip(all).enumerate() {
            column.kind = Kind::Of(it.kind.clone());
            column.when_missing = declared.when_missing(n);
            column.when_empty =
                it.default.clone().filter(|_| !matches!(it.kind, Type::Optional(_)));
        }
        Ok(Self { declared: Some(declared.clone().into()), ..template })
    }

    /// Has the gaps of columns without a type read as absent values.
    pub(super) fn allow_gaps(&mut self) {
        for column in self.columns.iter_mut().filter(|it| it.kind == Kind::Auto) {
            column.when_empty = Some(Term::atom(NULL));
            // A name that the user has given may be misspelt.
            column.when_missing = self.takes_all.then(|| Term::atom(NULL));
        }
    }

    /// Gives a type to a column that has none.
    pub(super) fn assume(&mut self, column: usize, kind: &Type) {
        if let Some(column) = self.columns.get_mut(column).filter(|it| it.kind == Kind::Auto) {
            column.kind = Kind::Of(kind.clone());
        }
    }

    /// Returns the name of its term, and for each argument that of its column, if it is one.
    pub(super) fn head(&self) -> Option<(String, Vec<String>)> {
        let name = |part: &Term| {
            let column = self.columns.iter().find(|it| *part == Term::Var(it.variable));
            column.map(|it| it.name.clone()).unwrap_or_default()
        };
        Some((self.term.predicate()?.0.to_owned(), self.term.parts().map(name).collect()))
    }

    /// Returns the template whose term is in one column.
    pub(super) fn whole(name: &str) -> Self {
        let columns = vec![Column::new(name.to_owned(), Kind::Of(Type::Term), 0)];
        Self { term: Term::Var(0), columns, takes_all: false, declared: None }
    }

    /// Gives types to the columns that have none. A header can also say that the cells of a declared one are Prolog text.
    pub(super) fn default_kinds(&mut self, kinds: impl Iterator<Item = Kind>) {
        for (column, kind) in self.columns.iter_mut().zip(kinds) {
            if column.kind == Kind::Auto || self.declared.is_some() && kind == Kind::Of(Type::Term)
            {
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
    pub(crate) fn fill(&self, mut values: Vec<Term>) -> Result<Term, String> {
        let is_own =
            |(arg, column): (&Term, &Column)| matches!(arg, Term::Var(n) if *n == column.variable);
        // The arguments of most templates are their columns, so the values need no copies.
        if let Term::Compound(name, args) = &self.term
            && [values.len(), self.columns.len()] == [args.len(); 2]
            && args.iter().zip(&self.columns).all(is_own)
        {
            values.iter_mut().enumerate().for_each(|(nth, value)| set_apart(value, nth));
            return Ok(Term::Compound(name.clone(), values));
        }
        let value = |variable: u32| {
            let nth = self.columns.iter().position(|column| column.variable == variable);
            let mut value = values.get(nth?)?.clone();
            set_apart(&mut value, nth?);
            Some(value)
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
                let kind_fits = match self.columns[nth].kind.known() {
                    None | Some(Type::Term) => true,
                    Some(Type::Atom) => matches!(value, Term::Atom(_)),
                    Some(Type::String) => matches!(value, Term::String(_)) || value == &Term::EMPTY,
                    Some(Type::Number) => is_number(value),
                    Some(kind) => kind.check(value).is_ok(),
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

/// Returns a variable by which a template names the column of a header.
pub(super) fn variable_for(name: &str) -> String {
    let mut letters = name.chars().filter(|c| c.is_alphanumeric() || *c == '_');
    let first = letters.next().unwrap_or('_');
    match first.is_ascii_alphabetic() {
        true => [first.to_ascii_uppercase()].into_iter().chain(letters).collect(),
        false => ['_', first].into_iter().chain(letters).collect(),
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
            // `Module:goal(Argument)` is a part of the term.
            [Term::Var(variable), kind] if is_like_type(kind) => Some((*variable, kind)),
            _ => None,
        },
        _ => None,
    };
    if let Some((variable, kind)) = typed {
        let kind = match kind.predicate() {
            Some(("line", 0)) => Kind::Line,
            _ => Kind::Of(Type::of(kind)?),
        };
        if let Some(column) = columns.iter_mut().find(|column| column.variable == variable) {
            column.kind = kind;
        }
        return Ok(Term::Var(variable));
    }
    rebuild(term, &mut |part| without_kinds(part, columns))
}

fn is_like_type(term: &Term) -> bool {
    let is_named = matches!(term.predicate(), Some((_, 0) | ("optional" | "list" | "oneof", 1)));
    term.is_ground() && (is_named || Type::of(term).is_ok())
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
fn set_apart(value: &mut Term, column: usize) {
    let (mut pending, mut next) = (Vec::new(), Some(value));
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
}
