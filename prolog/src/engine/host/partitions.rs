//! Declaring partitions, and what the engine of one cannot do. The number and the rule for the keys arrive separately,
//! and make sense only together, so they are kept until the caller has them checked at the end of the load.

use super::problems::Problems;
use super::program::Program;
use crate::frame::ProblemKind;
use crate::frame::{Effect, Problem, Severity, Start, Trigger};
use crate::invariant::{KEY_RULE, KeyRule, Source};
use crate::terms::errors::Ball;
use crate::trigger_term;
use synod_core::agenda::WORKFLOW;
use synod_core::command::MAX_PARTITIONS;
use synod_term::Term;

/// What a program has declared about its partitions.
#[derive(Debug, Default)]
pub(super) struct Partitions {
    /// The argument of `partitions/1`, and the rule for the keys or what is wrong with it.
    count: Option<Term>,
    key_rule: Option<Result<Vec<u8>, String>>,
    /// The rule, once it is checked. Tests and replays have one engine, which asks it where a node would run a handler.
    checked: Option<KeyRule>,
    /// The event or the result whose handler a test is running.
    tested: Option<Vec<u8>>,
}

impl Partitions {
    pub(super) fn declare(&mut self, count: Term) {
        self.count = Some(count);
    }

    /// Takes the rule for the keys of events from a program's clauses.
    pub(super) fn declare_key_rule(&mut self, source: &Source<'_>) {
        self.key_rule = Some(source.key_rule());
    }

    /// Returns the number of partitions and the rule of a program with this text, and reports what is wrong with them.
    pub(super) fn take_checked(
        &mut self,
        start: &Start,
        program: &Program,
        problems: &mut Problems,
        has_only_workflow_keys: bool,
        text: &str,
    ) -> (u32, Vec<u8>) {
        let Some(count) = self.count.take() else { return Default::default() };
        let count = if let Term::Integer(n) = count { u32::try_from(n).unwrap_or(0) } else { 0 };
        let line_of = |word| text.lines().position(|it| !it.starts_with('%') && it.contains(word));
        let mut line = line_of("partitions(");
        let why = match self.key_rule.take() {
            _ if !(1..=MAX_PARTITIONS).contains(&count) => {
                format!("an agent has 1 to {MAX_PARTITIONS} partitions")
            }
            _ if program.is_each() => {
                "partitions(N) cannot be combined with `each`, in which every node handles all \
                 events"
                    .to_owned()
            }
            Some(Ok(rule)) => return (count, self.accept(rule)),
            Some(Err(_)) if has_only_workflow_keys => {
                return (count, self.accept(rule_of_workflows()));
            }
            Some(Err(why)) => {
                line = line_of(KEY_RULE).or(line);
                format!("{KEY_RULE}/2 cannot give the keys of events: {why}")
            }
            None => {
                "declare partitions in a separate directive: `:- agent(partitions(N)).`".to_owned()
            }
        };
        let (file, line) = (start.program.clone(), line.map_or(1, |n| n as u32 + 1));
        problems.add(Problem {
            severity: Severity::Error,
            kind: ProblemKind::Other,
            file,
            line,
            column: 1,
            text: why,
        });
        Default::default()
    }

    fn accept(&mut self, rule: Vec<u8>) -> Vec<u8> {
        self.checked = Some(KeyRule::new(&rule));
        rule
    }

    /// Takes `of(Term)` with what the rule is asked about for the handler that a test runs next, and `[]` after it.
    pub(super) fn set_tested(&mut self, keyed: &Term) {
        let keyed = self.checked.as_ref().and(keyed.parts().next());
        self.tested = keyed.and_then(|it| it.encode().ok());
    }

    /// Whether a node would run the handler of the test in a partition.
    pub(super) fn has_tested(&self) -> bool {
        self.has_key(self.tested.as_deref())
    }

    /// Whether a node would give a trigger to a partition.
    pub(super) fn has(&self, trigger: Option<&Trigger>) -> bool {
        match trigger {
            Some(Trigger::Event { term, .. }) => self.has_key(Some(term)),
            Some(it @ Trigger::Activity { .. }) => self.has_key(trigger_term(it).as_deref()),
            _ => false,
        }
    }

    fn has_key(&self, keyed: Option<&[u8]>) -> bool {
        let key = self.checked.as_ref().zip(keyed).map(|(rule, it)| rule.key(it));
        matches!(key, Some(Ok(Some(_))))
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
