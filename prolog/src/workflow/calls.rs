//! The calls in a goal, and whether a wait in each would work.

use crate::terms::arguments::arguments;
use synod_term::Term;

/// A call that the text of a goal shows.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The module in which it stands.
    pub module: &'a str,
    /// The goal or closure, which may be a variable.
    pub goal: &'a Term,
    /// The number of arguments that are added to it.
    pub extra: usize,
    /// The predicate around it that the engine runs itself, so that nothing in it can wait.
    pub barrier: Option<(&'a str, usize)>,
}

impl<'a> Call<'a> {
    /// Returns the name and the arity of what is called.
    pub fn key(&self) -> Option<(&'a str, usize)> {
        self.goal.predicate().map(|(name, arity)| (name, arity + self.extra))
    }
}

/// Whether a predicate of `library(synod)` ends a step.
pub fn is_wait(key: (&str, usize)) -> bool {
    matches!(
        key,
        ("await_activity", 3)
            | ("await_signal" | "await_until" | "await_workflow", 2)
            | ("await_time" | "await_all" | "await_first" | "compensate", 1)
    )
}

/// Whether `lib/workflow/words.pl` has a meaning for a predicate.
pub(super) fn is_word(key: (&str, usize)) -> bool {
    is_wait(key)
        || matches!(key, ("call", 1..) | ("maplist", 2..=5) | ("foldl", 4) | ("ignore" | "not", 1))
        || key == ("forall", 2)
}

pub(super) fn is_write(key: (&str, usize)) -> bool {
    matches!(key, ("assert" | "asserta" | "assertz" | "retract" | "retractall", 1))
}

/// Whether a library's predicate reaches files, processes, sockets or global variables, which no rollback undoes.
pub(super) fn acts_outside(name: &str) -> bool {
    const NAMES: &str = "shell process_create process_kill open tell copy_file delete_file rename_file file_copy \
        make_directory make_directory_path delete_directory socket_client_open tcp_connect http_open http_get http_post \
        bb_put nb_setval nb_setarg flag recorda recordz erase";
    NAMES.split(' ').any(|it| it == name)
}

/// Returns the arguments that a library's predicate calls, how many it adds to each, and whether these can wait.
fn called(key: (&str, usize)) -> (&'static [usize], usize, bool) {
    match key {
        ("," | ";" | "->" | "*->", 2) => (&[0, 1], 0, true),
        ("\\+" | "once" | "ignore" | "not" | "compensate" | "$apart", 1) => (&[0], 0, true),
        ("catch", 3) => (&[0, 2], 0, true),
        ("$at" | "$apart", 3) => (&[2], 0, true),
        ("call", n @ 1..) | ("maplist", n @ 2..) | ("foldl", n @ 4..) => {
            (&[0], n - 1, is_word(key))
        }
        ("transaction", 1..=3)
        | ("linearizable" | "snapshot" | "time" | "assertion" | "distinct", 1)
        | ("countall" | "call_nth" | "await_until", 2)
        | ("call_with_inference_limit" | "await_activity", 3) => (&[0], 0, false),
        ("findall", 3 | 4)
        | ("bagof" | "setof" | "aggregate" | "aggregate_all" | "start_activity", 3)
        | ("as_of" | "once_outside" | "limit" | "offset" | "order_by" | "distinct", 2)
        | ("with_output_to" | "freeze" | "when" | "call_with_time_limit", 2)
        | ("^" | ">>", 2..) => (&[1], 0, false),
        ("\\", 1..) => (&[0], 0, false),
        ("forall", 2) => (&[0, 1], 0, true),
        ("call_cleanup", 2) => (&[0, 1], 0, false),
        ("setup_call_cleanup", 3) => (&[0, 1, 2], 0, false),
        ("include" | "exclude", 3) | ("partition", 4) => (&[0], 1, false),
        ("convlist", 3) | ("phrase", 2 | 3) => (&[0], 2, false),
        ("predsort", 3) => (&[0], 3, false),
        _ => (&[], 0, false),
    }
}

/// Returns the calls in the body of a clause or in the stored rest of one, with the control constructs. `is_own` tells the
/// program's predicates, whose arguments are data whatever their names are.
pub fn calls<'a>(
    module: &'a str,
    goal: &'a Term,
    is_own: impl Fn(&Call<'a>) -> bool,
) -> Vec<Call<'a>> {
    let (mut found, mut open) = (Vec::new(), vec![Call { module, goal, extra: 0, barrier: None }]);
    while let Some(call) = open.pop() {
        let (key, args) = (call.key().unwrap_or_default(), arguments(call.goal));
        match (key.0, args) {
            (":", [Term::Atom(module), goal]) => open.push(Call { module, goal, ..call }),
            ("$in", [env, goal]) => {
                let module = env.parts().next().and_then(Term::predicate).unwrap_or_default().0;
                open.push(Call { module, goal, ..call });
            }
            _ if is_own(&call) => found.push(call),
            ("await_all" | "await_first", [goals]) => {
                found.push(call);
                open.extend(goals.parts().map(|goal| Call { goal, ..call }));
            }
            _ => {
                found.push(call);
                let (places, extra, can_wait) = called(key);
                let is_request =
                    |it: &Term| key.0.ends_with("_activity") && it.predicate() == Some(("http", 2));
                open.extend(places.iter().rev().filter_map(|n| {
                    let can_wait = can_wait && !matches!((key.0, *n), ("*->" | "forall", 0));
                    let barrier = call.barrier.or((!can_wait).then_some(key));
                    let goal = args.get(*n).filter(|it| !is_request(it))?;
                    Some(Call { goal, extra, barrier, ..call })
                }));
            }
        }
    }
    found
}
