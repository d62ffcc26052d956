//! The signature of a typed export, such as `add(+title:string, -id:integer)`.

use crate::read::from_text;
use crate::shape::member;
use crate::types::Type;
use crate::write::to_text;
use synod_term::Term;

const HINT: &str = "write +name:Type or -name:Type, with string, atom, integer, number, boolean, json, oneof(Atoms) or list(Type); an input may be secret(Type)";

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
    /// Its name.
    pub name: String,
    /// Whether the request has it, and not the answer.
    pub is_input: bool,
    /// Its type.
    pub kind: Type,
    /// Whether it is an input of the type `secret(Type)`, whose calls the log does not record.
    pub is_secret: bool,
}

impl Field {
    /// SWI-Prolog reads `+a:b` as `+(a:b)` or `(+a):b`, depending on its version and the program's operators.
    fn of(term: &Term) -> Option<Self> {
        let inner = term.parts().next()?;
        let (mode, kind) = match (term.functor()?, inner.functor()?) {
            ((":", 2), (mode, 1)) => (mode, term.parts().nth(1)?),
            ((mode, 1), (":", 2)) => (mode, inner.parts().nth(1)?),
            _ => return None,
        };
        let ("+" | "-", Term::Atom(name)) = (mode, inner.parts().next()?) else { return None };
        let is_input = mode == "+";
        let is_secret = is_input && kind.functor() == Some(("secret", 1));
        let kind = Type::of(if is_secret { kind.parts().next()? } else { kind }, 0)?;
        Some(Self { name: name.to_string(), is_input, kind, is_secret })
    }
}

impl Signature {
    /// Reads a declaration. The error is a term to be thrown.
    pub fn of(head: &Term) -> Result<Self, Term> {
        let wrong = |domain: &str, culprit: &Term, hint: &str| {
            let formal = Term::structure("domain_error", [Term::atom(domain), culprit.clone()]);
            Term::structure("error", [formal, Term::atom(hint)])
        };
        let name = head.predicate().map_or("", |it| it.0).to_owned();
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            return Err(wrong("route_name", &Term::atom(name), "use letters, digits and _"));
        }
        let mut fields: Vec<Field> = Vec::new();
        for argument in head.parts() {
            let field =
                Field::of(argument).ok_or_else(|| wrong("typed_argument", argument, HINT))?;
            if fields.iter().any(|it| it.name == field.name) {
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
    pub fn outputs(&self) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(|it| !it.is_input)
    }

    /// Returns the goal of a request. Its outputs are variables, numbered from 0. Other fields are ignored, since webhooks
    /// and newer clients send them; a misspelt input is missed all the same.
    pub fn goal(&self, body: &str) -> Result<Term, String> {
        let body = from_text(if body.trim().is_empty() { "{}" } else { body })
            .map_err(|e| format!("the body: {e}"))?;
        if body.functor() != Some(("object", 1)) {
            return Err("the body is no object: send the inputs by their names".to_owned());
        }
        let (mut args, mut outputs) = (Vec::new(), 0..);
        for Field { name, is_input, kind, .. } in &self.fields {
            let mut given =
                body.parts().flat_map(Term::parts).flat_map(member).filter(|it| it.0 == name);
            args.push(match (given.next(), is_input) {
                (Some(_), _) if given.next().is_some() => {
                    return Err(format!("{name} is given twice"));
                }
                (Some((_, value)), true) => {
                    kind.read(value).map_err(|why| format!("{name}{why}"))?
                }
                (Some(_), false) => {
                    return Err(format!("{name} is an output of {}: leave it out", self.name));
                }
                (None, true) => return Err(format!("{name} is missing: expected {kind}")),
                (None, false) => Term::Var(outputs.next().unwrap_or(0)),
            });
        }
        let name = self.name.as_str().into();
        Ok(if args.is_empty() { Term::Atom(name) } else { Term::Compound(name, args) })
    }

    /// Checks that a goal has inputs which a request could have given. The error is a term to be thrown.
    pub fn check_inputs(&self, goal: &Term) -> Result<(), Term> {
        let mut given = self.fields.iter().zip(goal.parts());
        let wrong = given.find(|(it, value)| it.is_input && it.kind.write(value, false).is_none());
        let Some((Field { name, kind, .. }, value)) = wrong else { return Ok(()) };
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
                        field.name, self.name
                    );
                    return Err(Term::structure("error", [formal, Term::atom(hint)]));
                }
            }
        }
        Ok(())
    }

    /// Returns the JSON of an answer, given the value of each output. The error is a term to be thrown.
    pub fn answer(
        &self,
        value_of: impl Fn(&str) -> Option<Term>,
        has_spellings: bool,
    ) -> Result<String, Term> {
        let wrong = |formal: Term, part: &str| {
            Term::structure("error", [formal, Term::atom(format!("{part} of {}", self.name))])
        };
        let pair = |Field { name, kind, .. }: &Field| {
            let value = value_of(name).unwrap_or(Term::Var(0));
            match kind.write(&value, has_spellings) {
                Some(json) => Ok(Term::structure("=", [Term::atom(&**name), json])),
                None => Err(wrong(
                    Term::structure("type_error", [kind.term(), value]),
                    &format!("the output {name}"),
                )),
            }
        };
        let pairs = Term::List(self.outputs().map(pair).collect::<Result<_, _>>()?);
        to_text(&Term::structure("object", [pairs])).map_err(|why| wrong(why.formal(), "an answer"))
    }
}
