//! The signature of a typed export, such as `add(+title:string, -id:integer)`.

use crate::misspelt;
use crate::read::from_text;
use crate::types::{Column, Type, members_named, sides, without_default, wrong};
use crate::write::object_to_text;
use std::borrow::Borrow;
use synod_term::Term;

const HINT: &str = "write +name:Type or -name:Type; an input may be +name:secret(Type), or have a default, as in +limit:integer = 20";

/// A predicate whose arguments are the fields of JSON objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// Its name.
    pub name: String,
    /// Its arguments.
    pub fields: Vec<Field>,
}

/// An argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// Its name, type and default.
    pub column: Column,
    /// Whether the request has it, and not the answer.
    pub is_input: bool,
    /// Whether it is an input of the type `secret(Type)`, whose calls the log does not record.
    pub is_secret: bool,
}

impl Field {
    /// The error says what to write.
    fn of(term: &Term) -> Result<Self, String> {
        let (declared, default) = without_default(term);
        let (is_input, name, kind) = Self::split(declared).ok_or(HINT)?;
        if default.is_some() && !is_input {
            return Err("only an input can have a default".to_owned());
        }
        let secret =
            kind.parts().next().filter(|_| is_input && kind.functor() == Some(("secret", 1)));
        let column = Column::new(name, Type::of(secret.unwrap_or(kind))?, default)?;
        Ok(Self { column, is_input, is_secret: secret.is_some() })
    }

    /// SWI-Prolog reads `+a:b` as `+(a:b)` or `(+a):b`, depending on its version and the program's operators.
    fn split(term: &Term) -> Option<(bool, &str, &Term)> {
        let inner = term.parts().next()?;
        let (mode, kind) = match sides(term, ":") {
            Some((_, kind)) => (inner.functor()?, kind),
            None => (term.functor()?, sides(inner, ":")?.1),
        };
        let (("+" | "-", 1), Term::Atom(name)) = (mode, inner.parts().next()?) else { return None };
        Some((mode.0 == "+", name, kind))
    }
}

/// Clients read an answer by its names, so a column that is renamed is lost to them.
fn lost(old: &[Column], new: &[Column]) -> Vec<String> {
    let of = |old: &Column| {
        let Some(new) = new.iter().find(|it| it.name == old.name) else {
            return vec![old.name.clone()];
        };
        let records = old.kind.record().zip(new.kind.record());
        let within = records.into_iter().flat_map(|(old, new)| lost(&old.columns, &new.columns));
        within.map(|it| format!("{}.{it}", old.name)).collect()
    };
    old.iter().flat_map(of).collect()
}

fn object_of(body: &str) -> Result<Term, String> {
    let body = from_text(if body.trim().is_empty() { "{}" } else { body })
        .map_err(|e| format!("the body: {e}"))?;
    match body.functor() {
        Some(("object", 1)) => Ok(body),
        _ => Err("the body is not a JSON object: send the inputs by their names".to_owned()),
    }
}

impl Signature {
    /// Reads a declaration. The error is a term to be thrown.
    pub fn of(head: &Term) -> Result<Self, Term> {
        let name = head.predicate().map_or("", |it| it.0).to_owned();
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            return Err(wrong("route_name", &Term::atom(name), "use letters, digits and _"));
        }
        let mut fields: Vec<Field> = Vec::new();
        for argument in head.parts() {
            let field =
                Field::of(argument).map_err(|hint| wrong("typed_argument", argument, &hint))?;
            if fields.iter().any(|it| it.column.name == field.column.name) {
                return Err(wrong(
                    "typed_argument",
                    argument,
                    "give each argument a name of its own",
                ));
            }
            fields.push(field);
        }
        Ok(Self { name, fields })
    }

    /// Returns the arguments that an answer has.
    pub fn outputs(&self) -> impl Iterator<Item = &Column> {
        self.fields.iter().filter(|it| !it.is_input).map(|it| &it.column)
    }

    /// Returns the outputs, and the fields of records within them, that a later signature lacks.
    pub fn lost_outputs(&self, later: &Self) -> Vec<String> {
        let outputs = |it: &Self| it.outputs().cloned().collect::<Vec<_>>();
        lost(&outputs(self), &outputs(later))
    }

    /// Returns the goal of a request. Its outputs are variables, numbered from 0. Other fields are ignored, since webhooks
    /// and newer clients send them.
    pub fn goal(&self, body: &str) -> Result<Term, String> {
        self.goal_of(&object_of(body)?)
    }

    /// The same, but refuses a field that is close to an omitted input. That suits a body which was written for this export.
    pub fn goal_unless_misspelt(&self, body: &str) -> Result<Term, String> {
        let body = object_of(body)?;
        let goal = self.goal_of(&body)?;
        let inputs = self.fields.iter().filter(|it| it.is_input).map(|it| &it.column);
        misspelt::check(inputs, &body).map(|()| goal)
    }

    fn goal_of(&self, body: &Term) -> Result<Term, String> {
        let (mut args, mut outputs) = (Vec::new(), 0..);
        for Field { column, is_input, .. } in &self.fields {
            args.push(match is_input {
                true => column.read(body)?,
                false if members_named(body, &column.name).next().is_some() => {
                    let name = &column.name;
                    return Err(format!("{name} is an output of {}: leave it out", self.name));
                }
                false => Term::Var(outputs.next().unwrap_or(0)),
            });
        }
        let name = self.name.as_str().into();
        Ok(if args.is_empty() { Term::Atom(name) } else { Term::Compound(name, args) })
    }

    /// Spells the arguments of a call as their types say. If the call may come from SWI-Prolog, a bare list that is `json` stays,
    /// since it is an array there.
    pub fn spell(&self, call: &mut Term, has_spellings: bool) {
        for (Field { column, .. }, value) in self.fields.iter().zip(call.parts_mut()) {
            if !(has_spellings && column.kind == Type::Json && matches!(value, Term::List(_))) {
                column.kind.spell(value);
            }
        }
    }

    /// Checks that a goal has inputs which a request could have given. With `has_spellings`, JSON may also be as SWI-Prolog
    /// has it. The error is a term to be thrown.
    pub fn check_inputs(&self, goal: &Term, has_spellings: bool) -> Result<(), Term> {
        let mut inputs = self.fields.iter().zip(goal.parts()).filter(|it| it.0.is_input);
        let wrong = inputs.find(|(it, value)| it.column.kind.write(value, has_spellings).is_none());
        let Some((Field { column: Column { name, kind, .. }, .. }, value)) = wrong else {
            return Ok(());
        };
        let formal = match value.is_ground() {
            true => Term::structure("type_error", [kind.term(), value.clone()]),
            false => Term::atom("instantiation_error"),
        };
        let place = Term::atom(format!("the input {name} of {}", self.name));
        Err(Term::structure("error", [formal, place]))
    }

    /// Checks that the outputs of a goal are distinct variables, as in a request. `may_be_bound` tells of a variable whether
    /// an earlier goal has it. The error is a term to be thrown.
    pub fn check_outputs(
        &self,
        goal: &Term,
        may_be_bound: impl Fn(u32) -> bool,
    ) -> Result<(), Term> {
        let mut earlier = Vec::new();
        for (field, value) in self.fields.iter().zip(goal.parts()).filter(|it| !it.0.is_input) {
            match value {
                Term::Var(n) if !may_be_bound(*n) && !earlier.contains(n) => earlier.push(*n),
                _ => {
                    let formal = Term::structure("uninstantiation_error", [value.clone()]);
                    let hint = format!(
                        "the output {} of {}: pass a new variable, and compare it after the call",
                        field.column.name, self.name
                    );
                    return Err(Term::structure("error", [formal, Term::atom(hint)]));
                }
            }
        }
        Ok(())
    }

    /// Returns the JSON of an answer, given the value of each output. The error is a term to be thrown.
    pub fn answer<V: Borrow<Term>>(
        &self,
        value_of: impl Fn(&str) -> Option<V>,
        has_spellings: bool,
    ) -> Result<String, Term> {
        let wrong = |formal: Term, part: &str| {
            Term::structure("error", [formal, Term::atom(format!("{part} of {}", self.name))])
        };
        let members = self.outputs().map(|Column { name, kind, .. }| {
            let value = value_of(name);
            let value = value.as_ref().map_or(&Term::Var(0), Borrow::borrow);
            match kind.write(value, has_spellings) {
                Some(json) => Ok((&**name, json)),
                None => Err(wrong(
                    Term::structure("type_error", [kind.term(), value.clone()]),
                    &format!("the output {name}"),
                )),
            }
        });
        object_to_text(members, |why| wrong(why.formal(), "an answer"))
    }
}
