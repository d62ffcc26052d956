//! Where the secret inputs of a call go, by the text of the program.
//!
//! Events, messages, schedules and workflows are for all readers of a space, so no encryption keeps a secret out of them. The
//! search follows variables from left to right. Whatever a goal binds from a secret is secret too, unless the goal hashes or
//! measures it, looks up facts, or asks somebody else.

use super::goals::{Context, Goal, Use, operands};
use super::outline::{Part, compound, first_term, sides, split};
use super::program::{Declared, Finding, Program, Rule, Source};
use std::collections::{BTreeMap, BTreeSet};
use synod_json::Signature;

/// The predicates that store all their arguments for the readers of the space.
const STORING: [&str; 7] = [
    "broadcast",
    "cancel_activity",
    "cancel_event",
    "publish",
    "schedule_event",
    "send",
    "signal_workflow",
];
/// Those whose results tell nothing of their arguments, beside hashes and lengths.
const OPAQUE: [&str; 8] = [
    "assert",
    "asserta",
    "assertz",
    "retract",
    "retractall",
    "http_request",
    "udp_request",
    "blob",
];
/// How deep calls and brackets are followed. Whatever lies below binds secrets.
const MAX_DEPTH: usize = 128;
/// How many kinds of calls are followed.
const MAX_CALLS: usize = 10_000;

/// What is known of an argument or a variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Given {
    /// It has a variable that nothing has bound yet.
    Free,
    Public,
    Secret,
}

/// A predicate's name, and what is known of its arguments.
pub(crate) type Call = (String, Vec<Given>);

/// What some calls do with their secrets.
#[derive(Debug, Default)]
pub(crate) struct Flow {
    /// The predicates of the library that would store one.
    pub(crate) stored_by: BTreeSet<String>,
    /// The arguments by which one reaches another agent: the name and arity of the goal, and a number from 1.
    pub(crate) passed: BTreeSet<(String, usize, usize)>,
}

type Bindings<'a> = BTreeMap<&'a str, Given>;

/// Returns the call of a typed export.
pub(crate) fn call_of(signature: &Signature) -> Call {
    let given = signature.fields.iter().map(|it| match (it.is_secret, it.is_input) {
        (true, _) => Given::Secret,
        (_, true) => Given::Public,
        _ => Given::Free,
    });
    (signature.name.clone(), given.collect())
}

/// Follows calls through a program. Each file is a path and a text, and the main file is the first.
pub(crate) fn flow(files: &[(String, String)], declared: &Declared, calls: &[Call]) -> Flow {
    let sources = Source::all(files);
    let program = Program::new(&sources, declared);
    Search::of(&program, calls.iter().cloned()).flow
}

/// Finds the goals that would store a secret input of an export.
pub(super) fn check(program: &Program<'_>) -> Vec<Finding> {
    let calls = program.declared.exports.iter().map(|it| call_of(&it.signature));
    let notes = Search::of(program, calls).places.into_iter().filter_map(|((_, at), (source, name))| {
        let text = format!(
            "{name} would store a secret input for all readers of the log, so it throws: use the secret within \
             the call or in an activity, or give it to the node and write secret(Name)"
        );
        source.warn(at, text)
    });
    notes.collect()
}

struct Search<'p, 'a> {
    program: &'p Program<'a>,
    /// What each call leaves in its arguments.
    results: BTreeMap<(Call, bool), Vec<Given>>,
    flow: Flow,
    /// The goals that store a secret, by their files and offsets.
    places: BTreeMap<(&'a str, usize), (&'a Source<'a>, &'a str)>,
    depth: usize,
}

impl<'p, 'a> Search<'p, 'a> {
    fn of(program: &'p Program<'a>, calls: impl Iterator<Item = Call>) -> Self {
        let (results, flow, places) = Default::default();
        let mut search = Self { program, results, flow, places, depth: 0 };
        calls.for_each(|call| drop(search.call(call, false)));
        search
    }

    /// Follows a call into the clauses of the program. Returns what its arguments are afterwards.
    fn call(&mut self, call: Call, is_activity: bool) -> Vec<Given> {
        let all = |given: Given| vec![given; call.1.len()];
        if !call.1.contains(&Given::Secret) {
            return all(Given::Public);
        }
        let key = (call.clone(), is_activity);
        if let Some(known) = self.results.get(&key) {
            return known.clone();
        }
        if self.results.len() >= MAX_CALLS {
            return all(Given::Secret);
        }
        // A recursive call finds this.
        self.results.insert(key.clone(), all(Given::Secret));
        let (mut result, program) = (all(Given::Public), self.program);
        for rule in &program.rules {
            let head = rule.clause.head.as_ref();
            let Some(head) = head.filter(|it| it.key() == (&*call.0, call.1.len())) else {
                continue;
            };
            let mut bound = Bindings::new();
            for (argument, given) in
                head.arguments.iter().zip(&call.1).filter(|it| *it.1 != Given::Free)
            {
                for name in variables(argument) {
                    bound.entry(name).and_modify(|it| *it = (*it).min(*given)).or_insert(*given);
                }
            }
            let mut context = rule.clause.context;
            context.is_activity = is_activity;
            self.body(rule, rule.clause.body, context, &mut bound);
            for (after, argument) in result.iter_mut().zip(&head.arguments) {
                *after = value(argument, &bound).max(*after);
            }
        }
        self.results.insert(key, result.clone());
        result
    }

    fn body(
        &mut self,
        rule: &Rule<'a>,
        part: Part<'a>,
        context: Context,
        bound: &mut Bindings<'a>,
    ) {
        if self.depth >= MAX_DEPTH {
            return bind(part, Given::Secret, bound);
        }
        self.depth += 1;
        let prefixed =
            |sign: &str| sides(part, &[sign]).filter(|it| first_term(it.0).len() == it.0.len());
        if sides(part, &[";", "|"]).is_some() {
            let before = bound.clone();
            for branch in split(part, &[";", "|"]) {
                let mut own = before.clone();
                self.body(rule, branch, context, &mut own);
                for (name, given) in own {
                    bound.entry(name).and_modify(|it| *it = given.max(*it)).or_insert(given);
                }
            }
        } else if let Some(goal) = Goal::of(part, Use::Calls, context) {
            self.goal(rule, &goal, part, bound);
        } else if let inner @ [_, ..] = &operands(part, context)[..] {
            inner.iter().for_each(|(part, context)| self.body(rule, part, *context, bound));
        } else if let Some((_, goal)) = prefixed("::") {
            self.pass(goal, bound);
            bind(part, Given::Public, bound);
        } else if let Some((_, goal)) = prefixed(":") {
            self.body(rule, goal, context, bound);
        } else {
            bind(part, value(part, bound), bound);
        }
        self.depth -= 1;
    }

    fn goal(
        &mut self,
        rule: &Rule<'a>,
        goal: &Goal<'a>,
        whole: Part<'a>,
        bound: &mut Bindings<'a>,
    ) {
        let (key, given, program) = (goal.key(), value(whole, bound), self.program);
        if program.is_replicated(key) || program.dynamic.contains(&key) {
            return bind(whole, Given::Public, bound);
        }
        if program.is_own(key) {
            let mut arguments: Vec<_> = goal.arguments.iter().map(|it| value(it, bound)).collect();
            // A closure gets further arguments from the goal around it.
            let around = bound.get(AROUND).copied().unwrap_or(Given::Public);
            arguments.resize(key.1, around);
            let after = self.call((goal.name.to_owned(), arguments), goal.context.is_activity);
            return goal.arguments.iter().zip(after).for_each(|(it, given)| bind(it, given, bound));
        }
        let stored = match (goal.name, &goal.arguments[..]) {
            ("start_activity", [key, ..]) => value(key, bound),
            ("start_workflow", _) => given,
            (name, _) if STORING.contains(&name) && goal.context.extra > 0 => {
                bound.get(AROUND).map_or(given, |it| given.max(*it))
            }
            (name, _) if STORING.contains(&name) => given,
            _ => Given::Public,
        };
        if stored == Given::Secret {
            // The goal of an activity runs later, by itself, and its result does not say which inputs it has had.
            let name = if goal.context.is_activity { "start_activity" } else { goal.name };
            self.flow.stored_by.insert(name.to_owned());
            self.places.insert((rule.source.path, goal.at), (rule.source, goal.name));
        }
        let (called, outer) = (goal.called(), bound.insert(AROUND, given));
        called.iter().for_each(|(part, context)| self.body(rule, part, *context, bound));
        bound.insert(AROUND, outer.unwrap_or(Given::Public));
        let result = match (goal.name, &goal.arguments[..]) {
            ("remote_all" | "first_answer", [_, asked, ..]) => {
                self.pass(asked, bound);
                Given::Public
            }
            ("findall" | "bagof" | "setof" | "aggregate" | "aggregate_all", [template, ..]) => {
                value(template, bound)
            }
            (name, _) if OPAQUE.contains(&name) || is_digest(name) => Given::Public,
            _ if called.iter().any(|it| it.1.extra == 0) => Given::Public,
            _ => given,
        };
        bind(whole, result, bound);
    }

    /// Notes the secret arguments of a goal for another agent.
    fn pass(&mut self, goal: Part<'a>, bound: &Bindings<'a>) {
        for start in 0..goal.len() {
            let Some((name, arguments)) = compound(first_term(&goal[start..])) else { continue };
            let secret = (1..).zip(&arguments).filter(|it| value(it.1, bound) == Given::Secret);
            self.flow.passed.extend(secret.map(|(n, _)| (name.to_owned(), arguments.len(), n)));
        }
    }
}

/// Stands among the variables for the arguments of the goal that calls a closure.
const AROUND: &str = "";

fn is_digest(name: &str) -> bool {
    name.starts_with("crypto_")
        || name.contains("hash")
        || name.starts_with("hmac")
        || name.ends_with("length")
}

fn variables<'a>(part: Part<'a>) -> impl Iterator<Item = &'a str> {
    part.iter().filter(|it| it.is_variable() && it.text != "_").map(|it| it.text)
}

fn value(part: Part<'_>, bound: &Bindings<'_>) -> Given {
    let all: BTreeSet<_> =
        variables(part).map(|it| bound.get(it).copied().unwrap_or(Given::Free)).collect();
    [Given::Secret, Given::Free].into_iter().find(|it| all.contains(it)).unwrap_or(Given::Public)
}

/// Binds the variables of a part that are still free.
fn bind<'a>(part: Part<'a>, given: Given, bound: &mut Bindings<'a>) {
    variables(part).for_each(|name| _ = bound.entry(name).or_insert(given.max(Given::Public)));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flow_of(body: &str) -> Flow {
        let text = format!(
            "login(Name, Pin, Out) :- {body}.
             wrapped(X, w(X)).  tell(X) :- broadcast(X).  greet(Name, Pin) :- atom(Pin), broadcast(Name).
             loop([], []).  loop([X|Xs], [X|Ys]) :- loop(Xs, Ys)."
        );
        let declared = Declared { replicated: vec![("user".into(), 2)], ..Declared::default() };
        let call = ("login".to_owned(), vec![Given::Public, Given::Secret, Given::Free]);
        flow(&[("a.pl".into(), text)], &declared, &[call])
    }

    #[test]
    fn a_secret_is_followed_through_any_conversion_and_predicate() {
        for (body, by) in [
            ("broadcast(seen([Pin]))", "broadcast"),
            ("append(\"a:\", Pin, P), chars_base64(P, Out, []), send(a, Out)", "send"),
            ("( Name = a -> X = b ; X = Pin ), schedule_event(after(1), X)", "schedule_event"),
            ("wrapped(Pin, X), loop(X, Y), tell(Y)", "broadcast"),
            ("maplist(char_code, Pin, Codes), start_workflow(1, f(Codes))", "start_workflow"),
            ("maplist(tell, [Pin])", "broadcast"),
            ("findall(C, member(C, Pin), Cs), catch(user:publish(t, Cs), _, true)", "publish"),
            ("start_activity(k(Pin), true, [])", "start_activity"),
            ("start_activity(k, tell(Pin), [])", "start_activity"),
        ] {
            assert_eq!(flow_of(body).stored_by, [by.to_owned()].into(), "{body}");
        }
    }

    #[test]
    fn what_does_not_follow_from_a_secret_may_be_stored() {
        for body in [
            "append(Name, Pin, _), broadcast(Name), greet(Name, Pin)",
            "crypto_password_hash(Pin, Hash), length(Pin, N), broadcast(Hash-N)",
            "user(Pin, Id), broadcast(Id), assertz(user(Pin, Id))",
            "findall(R, ( atom(Pin), user(Name, R) ), Rs), broadcast(Rs)",
            "start_activity(Name, http(U, [bearer(Pin)]), []), once_outside(k(Pin), far::ask(Pin, Out)), tell(Out)",
        ] {
            assert!(flow_of(body).stored_by.is_empty(), "{body}");
        }
    }

    #[test]
    fn another_agent_is_told_which_arguments_are_secret() {
        let passed = flow_of("atom_chars(X, Pin), far::check(Name, X)").passed;
        assert_eq!(passed, [("check".to_owned(), 2, 2)].into());
    }
}
