//! Arguments that cannot have the type of their column, in typed facts and typed exports.

use super::goals::{Goal, Use};
use super::outline::{Part, written};
use super::program::{Finding, Program, Rule};
use std::collections::BTreeMap;
use synod_json::{Column, Mismatch, Type};
use synod_term::Term;

/// An argument in the text, with what is declared about it.
#[derive(Clone, Copy)]
pub(super) struct Typed<'a> {
    goal: &'a Goal<'a>,
    pub(super) argument: Part<'a>,
    pub(super) column: &'a Column,
    /// `column`, `input` or `output`.
    role: &'static str,
}

impl Typed<'_> {
    /// `path` leads to a part of the value.
    pub(super) fn describe(&self, path: &str) -> String {
        let (name, arity) = self.goal.key();
        format!("the {} {}{path} of {name}/{arity}", self.role, self.column.name)
    }
}

pub(super) fn check(program: &Program<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    for rule in program.checked() {
        let mut bound = BTreeMap::new();
        let head = rule.clause.head.iter().flat_map(|it| arguments(program, rule, it));
        let outputs: Vec<_> =
            head.filter(|it| it.role == "output").map(|it| it.argument[0].at).collect();
        let goals = rule.clause.head.iter().chain(&rule.goals);
        for typed in goals.flat_map(|goal| arguments(program, rule, goal)) {
            let wrong = match typed.argument {
                [variable] if variable.is_variable() => {
                    unbound(rule, typed, &outputs).or_else(|| conflict(typed, &mut bound))
                }
                value => program.term(value).and_then(|value| constant(typed, &value)),
            };
            found.extend(wrong.and_then(|text| rule.source.warn(typed.argument[0].at, text)));
        }
    }
    found
}

pub(super) fn arguments<'a>(
    program: &Program<'a>,
    rule: &Rule<'a>,
    goal: &'a Goal<'a>,
) -> Vec<Typed<'a>> {
    let (key, declared) = (goal.key(), program.declared);
    let relation = declared.relations.iter().find(|it| (it.name(), it.arity()) == key);
    let mut signatures = declared.exports.iter().map(|it| &it.signature);
    let role = |is_input| if is_input { "input" } else { "output" };
    let columns: Vec<_> =
        match (relation, signatures.find(|it| (&*it.name, it.fields.len()) == key)) {
            _ if program.is_private(rule, key) || program.expanded.contains(goal.name) => {
                Vec::new()
            }
            (Some(it), _) => it.record.columns.iter().map(|it| (it, "column")).collect(),
            (_, Some(it)) => it.fields.iter().map(|it| (&it.column, role(it.is_input))).collect(),
            _ => Vec::new(),
        };
    let pairs = goal.arguments.iter().zip(columns);
    pairs.map(|(argument, (column, role))| Typed { goal, argument, column, role }).collect()
}

fn constant(typed: Typed<'_>, value: &Term) -> Option<String> {
    let Mismatch { path, expected, found } = typed.column.kind.check_pattern(value).err()?;
    let hint = match (expected.predicate().unwrap_or_default().0, &found) {
        (_, Term::Atom(name)) if &**name == "null" => ": only an optional(Type) can be absent",
        ("date", _) => ": a date is a string such as \"2027-01-31\"",
        ("time", _) => ": a time is a float of seconds, as date_parse/4 gives it",
        ("string", Term::Atom(_)) => ": a string has double quotes",
        ("atom" | "boolean" | "oneof" | "integer" | "number", Term::String(_)) => {
            ": double quotes make a string"
        }
        ("boolean", _) => ": write true or false",
        ("integer" | "number", Term::Compound(..)) => ": compute the value first, with is/2",
        _ => "",
    };
    let found = if path.is_empty() { written(typed.argument) } else { format!("{found:#}") };
    Some(format!("{} takes {expected:#}, not {found:.60}{hint}", typed.describe(&path)))
}

/// Describes a variable that occurs for the first time in an asserted fact. The head's `outputs`, given by their offsets,
/// bind nothing.
fn unbound(rule: &Rule<'_>, typed: Typed<'_>, outputs: &[usize]) -> Option<String> {
    let name = typed.argument[0].text;
    let mut before = rule.clause.tokens.iter().take_while(|it| it.at < typed.goal.at);
    let is_stored = typed.goal.how == Use::Asserts && typed.role == "column";
    (is_stored && (name == "_" || before.all(|it| it.text != name || outputs.contains(&it.at))))
        .then(|| format!("{} needs a value, but {name} is unbound here", typed.describe("")))
}

/// Describes a variable to which the head or an earlier goal has given another type. `bound` collects these types.
fn conflict<'a>(typed: Typed<'a>, bound: &mut BTreeMap<&'a str, Typed<'a>>) -> Option<String> {
    let name = typed.argument[0].text;
    if name != "_" && !typed.goal.context.is_optional {
        bound.entry(name).or_insert(typed);
    }
    let first = bound.get(name)?;
    let (has, takes) = (&first.column.kind, &typed.column.kind);
    (!overlap(has, takes) && !overlap(takes, has)).then(|| {
        let (here, there) = (typed.describe(""), first.describe(""));
        format!("{here} takes {takes}, but {name} is {there}, which is {has}")
    })
}

/// Whether two types share values other than `null` and `[]`. It is enough that this holds in one order.
fn overlap(a: &Type, b: &Type) -> bool {
    let either = |a, b| overlap(a, b) || overlap(b, a);
    match (a, b) {
        (Type::Term | Type::Json, _)
        | (Type::Integer | Type::Time, Type::Number)
        | (Type::Date, Type::String)
        | (Type::Atom | Type::OneOf(_), Type::Boolean | Type::OneOf(_)) => true,
        (Type::Optional(a), Type::Optional(b)) | (Type::List(a), Type::List(b)) => either(a, b),
        (Type::Optional(a), b) => either(a, b),
        (Type::String, Type::List(item)) => {
            overlap(&Type::Atom, item) || overlap(item, &Type::Atom)
        }
        (Type::Record(a), Type::Record(b)) => {
            a.name == b.name && a.columns.len() == b.columns.len()
        }
        _ => a == b,
    }
}

pub(super) fn may_be_atom(kind: &Type) -> bool {
    overlap(&Type::Atom, kind) || overlap(kind, &Type::Atom)
}
