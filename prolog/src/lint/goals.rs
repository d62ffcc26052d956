//! The head and the goals of a clause, from its outline. Goals with a module or an operator are left out.

use super::outline::{Part, compound, inside, sides, split};

/// A predicate's name and arity.
pub(super) type Key<'a> = (&'a str, usize);

const BRANCHES: [&str; 4] = [";", "|", "->", "*->"];

/// What a clause does with a predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Use {
    Defines,
    Calls,
    Asserts,
    Retracts,
}

/// A head, a call, or the fact in a write.
#[derive(Debug)]
pub(super) struct Goal<'a> {
    pub(super) at: usize,
    pub(super) name: &'a str,
    /// The arguments in the text. A closure and a nonterminal get further ones.
    pub(super) arguments: Vec<Part<'a>>,
    pub(super) how: Use,
    pub(super) context: Context,
}

/// What surrounds a goal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Context {
    /// The number of arguments that are added when the goal is called.
    pub(super) extra: usize,
    is_grammar: bool,
    /// Whether the clause can succeed without the bindings of the goal.
    pub(super) is_optional: bool,
    /// Whether a loader may overlook that the goal is called.
    pub(super) is_hidden: bool,
    pub(super) is_activity: bool,
    pub(super) is_transaction: bool,
}

impl<'a> Goal<'a> {
    pub(super) fn of(part: Part<'a>, how: Use, context: Context) -> Option<Self> {
        let (name, arguments) = compound(part)?;
        Some(Self { at: part.first()?.at, name, arguments, how, context })
    }

    pub(super) fn key(&self) -> Key<'a> {
        (self.name, self.arguments.len() + self.context.extra)
    }

    pub(super) fn is_write(&self) -> bool {
        matches!(self.how, Use::Asserts | Use::Retracts)
    }

    /// Returns the fact that a call of `assertz/1` or its like spells out.
    fn written(&self) -> Option<Self> {
        let (how, place) = match self.key() {
            ("assert" | "asserta" | "assertz", 1) => (Use::Asserts, 0),
            ("retract" | "retractall", 1) => (Use::Retracts, 0),
            ("retract_range", 3) => (Use::Retracts, 1),
            _ => return None,
        };
        let clause = *self.arguments.get(place)?;
        let clause = inside(clause, "(").unwrap_or(clause);
        let is_optional =
            self.context.is_optional || matches!(self.name, "retractall" | "retract_range");
        let head = sides(clause, &[":-"]).map_or(clause, |it| it.0);
        Self::of(head, how, Context { is_optional, ..self.context })
    }

    /// Returns the arguments that a call of a library's predicate calls in turn.
    pub(super) fn called(&self) -> Vec<(Part<'a>, Context)> {
        let optional = Context { extra: 0, is_grammar: false, is_optional: true, ..self.context };
        let hidden = Context { is_hidden: true, ..optional };
        let certain = Context { is_optional: self.context.is_optional, ..optional };
        let (places, context): (&[usize], _) = match self.key() {
            ("transaction", 1 | 2) => (&[0], Context { is_transaction: true, ..certain }),
            ("once" | "linearizable", 1) => (&[0], certain),
            ("ignore" | "not" | "time", 1) | ("countall", 2) => (&[0], optional),
            ("forall" | "call_cleanup", 2) => (&[0, 1], optional),
            ("findall", 3 | 4) | ("as_of" | "once_outside", 2) => (&[1], optional),
            ("bagof" | "setof" | "aggregate" | "aggregate_all", 3) => (&[1], optional),
            ("catch", 3) => (&[0, 2], optional),
            ("setup_call_cleanup", 3) => (&[0, 1, 2], optional),
            ("call", n @ 1..) | ("maplist", n @ 2..) | ("foldl", n @ 4..) => {
                (&[0], Context { extra: n - 1, ..optional })
            }
            ("limit" | "offset" | "order_by" | "distinct" | "with_output_to", 2) => (&[1], hidden),
            ("assertion" | "distinct", 1) | ("call_nth" | "count_facts", 2) => (&[0], hidden),
            ("ascending" | "descending", 2 | 3) => (&[1], hidden),
            ("include" | "exclude", 3) | ("partition", 4) => (&[0], Context { extra: 1, ..hidden }),
            ("convlist", 3) => (&[0], Context { extra: 2, ..hidden }),
            ("predsort", 3) => (&[0], Context { extra: 3, ..hidden }),
            ("start_activity", 3) => (&[1], Context { is_activity: true, ..hidden }),
            ("await_activity", 3) => (&[0], Context { is_activity: true, ..hidden }),
            ("compensate", 1) | ("await_until", 2) => (&[0], hidden),
            ("await_all" | "await_first", 1) => {
                let goals = self.arguments.first().and_then(|it| inside(it, "["));
                return goals.map(|it| (it, hidden)).into_iter().collect();
            }
            _ => (&[], optional),
        };
        places.iter().filter_map(|n| Some((*self.arguments.get(*n)?, context))).collect()
    }
}

/// A fact, a rule or a directive.
#[derive(Debug)]
pub(super) struct Clause<'a> {
    pub(super) tokens: Part<'a>,
    pub(super) head: Option<Goal<'a>>,
    pub(super) body: Part<'a>,
    pub(super) context: Context,
}

impl<'a> Clause<'a> {
    pub(super) fn of(tokens: Part<'a>) -> Self {
        let (head, body) = sides(tokens, &[":-", "?-", "=>", "-->"]).unwrap_or((tokens, &[]));
        let is_grammar = tokens.get(head.len()).is_some_and(|it| it.text == "-->");
        let context =
            Context { is_grammar, extra: 2 * usize::from(is_grammar), ..Context::default() };
        // A guard or a pushback may follow the head.
        let head = sides(head, &[","]).map_or(head, |it| it.0);
        Self { tokens, head: Goal::of(head, Use::Defines, context), body, context }
    }

    /// Returns the first word of a directive.
    pub(super) fn directive(&self) -> Option<&'a str> {
        self.body.first().filter(|_| self.tokens.len() == self.body.len() + 1).map(|it| it.text)
    }

    /// Returns the calls and writes of its body, in the order of the text. `is_own` tells the program's predicates, whose
    /// arguments are data whatever their names are.
    pub(super) fn goals(&self, is_own: impl Fn(Key<'a>) -> bool) -> Vec<Goal<'a>> {
        let (mut found, mut open) = (Vec::new(), vec![(self.body, self.context)]);
        while let Some((part, context)) = open.pop() {
            let Some(goal) = Goal::of(part, Use::Calls, context) else {
                open.extend(operands(part, context));
                continue;
            };
            if !is_own(goal.key()) {
                found.extend(goal.written());
                open.extend(goal.called());
            }
            found.push(goal);
        }
        found.sort_by_key(|it| it.at);
        found
    }
}

/// Returns the goals of a control construct or a lambda. Each is shorter than the part.
pub(super) fn operands<'a>(part: Part<'a>, context: Context) -> Vec<(Part<'a>, Context)> {
    let optional = Context { is_optional: true, ..context };
    for (operators, context) in [(&BRANCHES[..], optional), (&[","], context)] {
        if sides(part, operators).is_some() {
            return split(part, operators).into_iter().map(|it| (it, context)).collect();
        }
    }
    let lambda = |parameters: usize| Context {
        extra: context.extra.saturating_sub(parameters),
        is_hidden: true,
        ..optional
    };
    let operand = match part {
        [not, goal @ ..] if not.text == "\\+" => Some((goal, optional)),
        [slash, rest @ ..] if slash.text == "\\" => {
            split(rest, &["^"]).split_last().map(|(goal, before)| (*goal, lambda(before.len())))
        }
        [variable, hat, goal @ ..] if variable.is_variable() && hat.text == "^" => {
            Some((goal, lambda(1)))
        }
        _ if context.is_grammar && inside(part, "{").is_some() => {
            inside(part, "{").map(|it| (it, Context { is_grammar: false, extra: 0, ..context }))
        }
        _ => inside(part, "(").map(|it| (it, context)).or_else(|| {
            let (parameters, goal) = sides(part, &[">>"])?;
            let list = sides(parameters, &["/"]).map_or(parameters, |it| it.1);
            Some((goal, lambda(split(inside(list, "[")?, &[","]).len())))
        }),
    };
    operand.into_iter().collect()
}
