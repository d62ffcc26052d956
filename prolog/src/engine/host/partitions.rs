//! Declaring partitions, and what the engine of one cannot do.

use super::Host;
use crate::frame::{Effect, Problem, Role, Severity};
use crate::invariant::{KEY_RULE, Source};
use crate::terms::errors::Ball;
use synod_core::agenda::WORKFLOW;
use synod_core::command::{MAX_PARTITIONS, split_name};
use synod_term::Term;

impl Host {
    /// Takes the rule for the keys of events from a program's clauses.
    pub(crate) fn declare_key_rule(&mut self, source: &Source<'_>) {
        self.loading.key_rule = Some(source.key_rule());
    }

    /// Returns the number of partitions and the rule of a program with this text, and reports what is wrong with them.
    pub(super) fn partitions(&mut self, text: &str) -> (u32, Vec<u8>) {
        let Some(count) = self.loading.partitions.take() else { return Default::default() };
        let count = if let Term::Integer(n) = count { u32::try_from(n).unwrap_or(0) } else { 0 };
        let line_of = |word| text.lines().position(|it| !it.starts_with('%') && it.contains(word));
        let mut line = line_of("partitions(");
        let workflows = self.workflows.compiled.as_ref();
        let why = match self.loading.key_rule.take() {
            _ if !(1..=MAX_PARTITIONS).contains(&count) => {
                format!("an agent has 1 to {MAX_PARTITIONS} partitions")
            }
            _ if self.loading.is_each => {
                "partitions(N) cannot be combined with `each`, in which every node handles all \
                 events"
                    .to_owned()
            }
            Some(Ok(rule)) => return (count, rule),
            Some(Err(_)) if workflows.is_some_and(|it| !it.source.has((KEY_RULE, 2))) => {
                return (count, rule_of_workflows());
            }
            Some(Err(why)) => {
                line = line_of(KEY_RULE).or(line);
                format!("{KEY_RULE}/2 cannot give the keys of events: {why}")
            }
            None => {
                "declare partitions in a separate directive: `:- agent(partitions(N)).`".to_owned()
            }
        };
        let (file, line) = (self.start.program.clone(), line.map_or(1, |n| n as u32 + 1));
        self.add_problem(Problem { severity: Severity::Error, file, line, column: 1, text: why });
        Default::default()
    }

    /// Whether this engine runs a partition, and not the agent's main engine or its goals.
    pub(super) fn is_partition(&self) -> bool {
        matches!(&self.start.role, Role::Agent { name, .. } if split_name(name).1 > 0)
    }
}

/// Returns the rule of a program in which only workflows have keys.
fn rule_of_workflows() -> Vec<u8> {
    let event = Term::structure(WORKFLOW, [0, 1, 2].map(Term::Var));
    let head = Term::structure(KEY_RULE, [event, Term::Var(1)]);
    Term::List(vec![Term::structure(":-", [head, Term::atom("true")])]).encode().unwrap_or_default()
}

/// The error for a timer, watch or subscription. It would be lost whenever its partition moves.
pub(super) fn refusal(effect: &Effect) -> Ball {
    let hint = match effect {
        Effect::After { .. } | Effect::Every { .. } | Effect::Cancel { .. } => {
            "a partition has no timers: use schedule_event/2"
        }
        _ => "a partition has no watches or subscriptions: begin them in on(start)",
    };
    let formal =
        Term::structure("permission_error", ["perform", "effect", "partition"].map(Term::atom));
    Term::structure("error", [formal, Term::atom(hint)])
}
