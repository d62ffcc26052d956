//! The typed declaration of a replicated predicate: `item(id:integer, due:optional(integer)) + unique(id) + ordered(due)`.

use crate::shape::{items, key};
use crate::types::{NULL, Record, Type, sides, wrong};
use std::fmt;
use synod_term::Term;

const ANNOTATIONS: &str = "use unique(Columns), references(Columns, other(Column)), key(Column), ordered(Column) or subject(Column)";

/// A replicated predicate with columns. These are referred to by their place, from 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relation {
    /// Its name and columns.
    pub record: Record,
    /// The sets of columns in which no two facts agree, unless one of the values is absent.
    pub unique: Vec<Vec<usize>>,
    /// The columns that name facts of other predicates.
    pub references: Vec<Reference>,
    /// The columns of `key/1`.
    pub keys: Vec<usize>,
    /// The columns of `ordered/1`.
    pub ordered: Vec<usize>,
    /// The columns of `subject/1`.
    pub subjects: Vec<usize>,
}

/// `references(owner, user(id))`: each owner that is not absent is the id of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The columns that refer.
    pub columns: Vec<usize>,
    /// The name of the other predicate.
    pub target: String,
    /// The names of as many of its columns.
    pub target_columns: Vec<String>,
}

impl Relation {
    /// Reads a declaration. The error is a term to be thrown.
    pub fn of(declaration: &Term) -> Result<Self, Term> {
        let (mut head, mut annotations) = (declaration, Vec::new());
        while let Some((before, annotation)) = sides(head, "+") {
            head = before;
            annotations.push(annotation);
        }
        let record = Record::nested(head, 0).map_err(|(it, hint)| wrong("column", it, &hint))?;
        if record.name.starts_with('$') {
            return Err(wrong("predicate", head, "names with $ are for Synod's own facts"));
        }
        let [keys, ordered, subjects] = Default::default();
        let mut relation =
            Self { record, unique: Vec::new(), references: Vec::new(), keys, ordered, subjects };
        for it in annotations.into_iter().rev() {
            relation.annotate(it).map_err(|hint| wrong("annotation", it, &hint))?;
        }
        Ok(relation)
    }

    fn annotate(&mut self, annotation: &Term) -> Result<(), String> {
        let Term::Compound(name, arguments) = annotation else { return Err(ANNOTATIONS.into()) };
        match (&**name, &arguments[..]) {
            ("key", [column]) => self.keys.push(self.place(column)?),
            ("ordered", [column]) => self.ordered.push(self.place(column)?),
            ("subject", [column]) => self.subjects.push(self.place(column)?),
            ("unique", [columns]) => self.unique.push(self.places(columns)?),
            ("references", [columns, Term::Compound(target, names)]) => {
                let columns = self.places(columns)?;
                let names = names.iter().map(|it| key(it).ok().map(str::to_owned));
                let target_columns = names
                    .collect::<Option<Vec<_>>>()
                    .filter(|it| it.len() == columns.len() && !matches!(&**target, ":" | "/"))
                    .ok_or(
                        "name as many columns on both sides, as in references(owner, user(id))",
                    )?;
                let target = target.to_string();
                self.references.push(Reference { columns, target, target_columns });
            }
            _ => return Err(ANNOTATIONS.into()),
        }
        Ok(())
    }

    /// Finds a column by its name, or by its number as a declaration without types has it.
    fn place(&self, column: &Term) -> Result<usize, String> {
        let found = match column {
            Term::Atom(name) => self.record.position(name),
            Term::Integer(n @ 1..) => usize::try_from(n - 1).ok().filter(|n| *n < self.arity()),
            _ => None,
        };
        let names = || self.record.columns.iter().map(|it| &*it.name).collect::<Vec<_>>();
        found.ok_or_else(|| format!("name one of the columns {}", names().join(", ")))
    }

    fn places(&self, columns: &Term) -> Result<Vec<usize>, String> {
        match items(columns) {
            Ok(all) if !all.is_empty() => all.iter().map(|it| self.place(it)).collect(),
            _ => Ok(vec![self.place(columns)?]),
        }
    }

    /// The name of its predicate.
    pub fn name(&self) -> &str {
        &self.record.name
    }

    /// The number of its columns.
    pub fn arity(&self) -> usize {
        self.record.columns.len()
    }

    /// Returns bytes that two facts share if they agree in some columns; `None` if a value is absent, and so equals no other.
    pub fn unique_key(&self, columns: &[usize], fact: &Term) -> Option<Vec<u8>> {
        let values = self.record.values(fact)?;
        let present = |&n: &usize| {
            let is_optional = matches!(self.record.columns[n].kind, Type::Optional(_));
            (!is_optional || values[n].predicate() != Some((NULL, 0))).then(|| values[n].clone())
        };
        Term::List(columns.iter().map(present).collect::<Option<_>>()?).normalized().encode().ok()
    }

    /// Returns its declaration, which [`Self::of`] reads.
    pub fn term(&self) -> Term {
        let name = |n: &usize| Term::atom(&*self.record.columns[*n].name);
        let names = |columns: &[usize]| match columns {
            [one] => name(one),
            all => Term::List(all.iter().map(name).collect()),
        };
        let mut annotations: Vec<Term> =
            self.unique.iter().map(|it| Term::structure("unique", [names(it)])).collect();
        for Reference { columns, target, target_columns } in &self.references {
            let others = target_columns.iter().map(|it| Term::atom(&**it)).collect();
            let target = Term::Compound(target.as_str().into(), others);
            annotations.push(Term::structure("references", [names(columns), target]));
        }
        for (kind, columns) in
            [("key", &self.keys), ("ordered", &self.ordered), ("subject", &self.subjects)]
        {
            annotations.extend(columns.iter().map(|it| Term::structure(kind, [name(it)])));
        }
        annotations.into_iter().fold(self.record.term(), |all, it| Term::structure("+", [all, it]))
    }
}

/// Writes its declaration.
impl fmt::Display for Relation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.term())
    }
}
