//! What a program exports: who may call which predicate, within which limits, and what the program says about it.

use super::visitors::Own;
use crate::frame::{Caller, Export};
use crate::terms::arguments::{chars, items};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;

/// The predicates that can be called from elsewhere. Without any, members of the space can call all.
#[derive(Debug, Default)]
pub(super) struct Exports {
    rules: Vec<Rule>,
    /// What visitors may call if there are none.
    pub(super) own: Own,
    pub(super) signatures: Vec<Arc<Signature>>,
}

/// Control constructs in which callers may combine goals.
const CONTROL: &[(&str, usize)] = &[(",", 2), (";", 2), ("->", 2), ("\\+", 1)];
/// Predicates that callers may use beside those that are exported: they only look at terms. No program can have others
/// of these names.
const TESTS: &[(&str, usize)] = &[
    ("!", 0),
    ("<", 2),
    ("=", 2),
    ("=..", 2),
    ("=:=", 2),
    ("=<", 2),
    ("==", 2),
    ("=\\=", 2),
    (">", 2),
    (">=", 2),
    ("@<", 2),
    ("@=<", 2),
    ("@>", 2),
    ("@>=", 2),
    ("\\=", 2),
    ("\\==", 2),
    ("arg", 3),
    ("atom", 1),
    ("atom_chars", 2),
    ("atom_length", 2),
    ("atomic", 1),
    ("compare", 3),
    ("compound", 1),
    ("fail", 0),
    ("false", 0),
    ("float", 1),
    ("functor", 3),
    ("integer", 1),
    ("is", 2),
    ("nonvar", 1),
    ("number", 1),
    ("true", 0),
    ("var", 1),
];

/// One declaration of a predicate.
#[derive(Debug)]
struct Rule {
    name: String,
    arity: usize,
    to: Vec<Term>,
    limits: CallLimits,
    /// Whether it may be called only as a transaction.
    writes: bool,
}

/// The limits of one call; 0 for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CallLimits {
    /// Milliseconds for each answer.
    pub(super) time: u64,
    /// Bytes of the engine.
    pub(super) memory: u64,
    pub(super) inferences: u64,
    pub(super) answers: u64,
}

impl CallLimits {
    /// Returns the stricter ones of both.
    fn and(self, other: Self) -> Self {
        let least = |a: u64, b: u64| if a == 0 || b == 0 { a.max(b) } else { a.min(b) };
        Self {
            time: least(self.time, other.time),
            memory: least(self.memory, other.memory),
            inferences: least(self.inferences, other.inferences),
            answers: least(self.answers, other.answers),
        }
    }
}

impl Exports {
    /// Adds a predicate, with lists of whom it is for and of its limits.
    pub(super) fn add(&mut self, name: String, arity: u32, to: &Term, limits: &Term) {
        let mut most = CallLimits::default();
        for limit in items(limits) {
            let Term::Compound(what, args) = &limit else { continue };
            let Some(Term::Integer(n)) = args.first() else { continue };
            let n = u64::try_from(*n).unwrap_or(0);
            match &**what {
                "time" => most.time = n,
                "memory" => most.memory = n,
                "inferences" => most.inferences = n,
                _ => most.answers = n,
            }
        }
        let writes = items(limits).contains(&Term::atom("writes"));
        self.rules.push(Rule {
            name,
            arity: arity as usize,
            to: items(to).to_vec(),
            limits: most,
            writes,
        });
    }

    /// Returns the exported predicates as a list of `Name/Arity`.
    pub(super) fn indicators(&self) -> Term {
        let mut all: Vec<Term> = Vec::new();
        for Rule { name, arity, .. } in &self.rules {
            let indicator = indicator(name, *arity);
            if !all.contains(&indicator) {
                all.push(indicator);
            }
        }
        Term::list(all)
    }

    /// Returns the limits within which somebody may call a goal, and whether it is an exported predicate.
    pub(super) fn permit(&self, caller: &Caller, goal: &Term) -> Result<(CallLimits, bool), Ball> {
        predicate(goal)?;
        if self.judges_whole_goal(caller) {
            return self.own.permit(goal).map(|()| (CallLimits::default(), false));
        }
        let limits = self.permit_predicates(caller, called_by(goal))?;
        if !self.signatures.is_empty() {
            self.check_signatures(caller, goal)?;
        }
        Ok((limits, self.has(goal)))
    }

    /// Checks the arguments of each typed export in a goal. A variable of an earlier call may be bound by then or not, so it
    /// is neither an input nor an output.
    fn check_signatures(&self, caller: &Caller, goal: &Term) -> Result<(), Ball> {
        enum Next<'a> {
            Goal(&'a Term),
            /// The second branch of a disjunction, and how many variables were used before the first branch.
            Branch(&'a Term, usize),
            Use(Vec<u32>),
        }
        let (mut used, mut in_order) = (BTreeSet::new(), Vec::new());
        // A goal from elsewhere may be nested deeply.
        let mut open = vec![Next::Goal(goal)];
        while let Some(next) = open.pop() {
            match next {
                Next::Goal(Term::Compound(name, args)) if &**name == ";" && args.len() == 2 => {
                    open.extend([Next::Branch(&args[1], in_order.len()), Next::Goal(&args[0])]);
                }
                Next::Goal(Term::Compound(name, args))
                    if CONTROL.contains(&(&**name, args.len())) =>
                {
                    open.extend(args.iter().rev().map(Next::Goal));
                }
                Next::Goal(call) => {
                    if let Some(signature) =
                        self.signature_for(caller, predicate(call).unwrap_or_default())
                    {
                        // A member may run SWI-Prolog, which has JSON as dicts and lists.
                        signature.check_inputs(call, is_member(caller))?;
                        if !is_member(caller) {
                            signature.check_outputs(call, |it| used.contains(&it))?;
                        }
                    }
                    open.push(Next::Use(variables_in(call)));
                }
                Next::Branch(second, before) => {
                    let of_first: Vec<u32> = in_order.split_off(before);
                    for variable in &of_first {
                        used.remove(variable);
                    }
                    open.extend([Next::Use(of_first), Next::Goal(second)]);
                }
                Next::Use(variables) => {
                    in_order.extend(variables.into_iter().filter(|it| used.insert(*it)));
                }
            }
        }
        Ok(())
    }

    /// Returns the signature to which a caller is held. A program relies on it, whoever calls on whichever route.
    pub(super) fn signature_for(
        &self,
        caller: &Caller,
        (name, arity): (&str, usize),
    ) -> Option<&Signature> {
        let mut signatures = self.signatures.iter().filter(|_| caller.role != Caller::ADMIN);
        let found = signatures.find(|it| it.name == name && it.fields.len() == arity)?;
        (arity > 0).then_some(&**found)
    }

    /// Whether the arguments of a caller's goal count, too, so that [`Self::permit_predicates`] cannot judge it.
    pub(super) fn judges_whole_goal(&self, caller: &Caller) -> bool {
        self.rules.is_empty() && caller.is_visitor()
    }

    /// Whether a caller must not get a part of what an exported predicate writes. Without exports it may write anything.
    pub(super) fn keeps_whole_for(&self, caller: Option<&Caller>) -> bool {
        !self.rules.is_empty() && caller.is_some_and(Caller::is_visitor)
    }

    /// Returns the limits within which somebody may call all of these predicates in one goal. Beside exported ones it may
    /// have tests, which have no limits of their own.
    pub(super) fn permit_predicates<'a>(
        &self,
        caller: &Caller,
        called: impl IntoIterator<Item = (&'a str, usize)>,
    ) -> Result<CallLimits, Ball> {
        if self.rules.is_empty() && is_member(caller) {
            return Ok(CallLimits::default());
        }
        let refused = |(name, arity)| errors::permission("call", "remote", indicator(name, arity));
        let (mut limits, mut test) = (None, ("true", 0));
        for called in called {
            let is_for = |rule: &&Rule| {
                (&*rule.name, rule.arity) == called
                    && rule.to.iter().any(|to| is_one_of(to, caller))
            };
            match self.rules.iter().find(is_for) {
                Some(_) if self.lacks_signature_for(caller, called) => return Err(untyped(called)),
                Some(rule) => limits = Some(rule.limits.and(limits.unwrap_or_default())),
                None if TESTS.contains(&called) => test = called,
                None => return Err(refused(called)),
            }
        }
        limits.ok_or_else(|| refused(test))
    }

    /// Whether a visitor could leave any argument of an export unbound, and so be told the keys that it is meant to know.
    fn lacks_signature_for(&self, caller: &Caller, called: (&str, usize)) -> bool {
        caller.is_visitor() && called.1 > 0 && self.signature_for(caller, called).is_none()
    }

    /// Whether callers from elsewhere are kept from some of the program's predicates.
    pub(super) fn hides_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Whether any predicate is exported with `writes`.
    pub(super) fn has_writers(&self) -> bool {
        self.rules.iter().any(|rule| rule.writes)
    }

    /// Returns the first of these predicates that any declaration exports with `writes`.
    pub(super) fn writer_among<'a>(
        &self,
        called: impl IntoIterator<Item = (&'a str, usize)>,
    ) -> Option<Term> {
        let writes = |called: &(&str, usize)| {
            self.rules.iter().any(|rule| rule.writes && (&*rule.name, rule.arity) == *called)
        };
        called.into_iter().find(writes).map(|(name, arity)| indicator(name, arity))
    }

    /// The same for the predicates that a goal calls.
    pub(super) fn writer_in(&self, goal: &Term) -> Option<Term> {
        self.has_writers().then(|| self.writer_among(called_by(goal))).flatten()
    }

    /// Whether the program exports or defines a predicate.
    pub(super) fn is_of_program(&self, name: &str, arity: u32) -> bool {
        self.rules.iter().any(|rule| rule.arity == arity as usize && rule.name == name)
            || self.own.rules.contains(&(name.to_owned(), arity))
    }

    /// Whether a predicate is exported with a secret input.
    pub(super) fn has_secret(&self, name: &str, arity: u32) -> bool {
        let is_meant = |it: &&Arc<Signature>| it.name == name && it.fields.len() == arity as usize;
        self.signatures.iter().filter(is_meant).flat_map(|it| &it.fields).any(|it| it.is_secret)
    }

    pub(super) fn has_any_secret(&self) -> bool {
        self.signatures.iter().flat_map(|it| &it.fields).any(|it| it.is_secret)
    }

    /// Whether a goal calls an exported predicate.
    pub(super) fn has(&self, goal: &Term) -> bool {
        predicate(goal).is_ok_and(|(name, arity)| {
            self.rules.iter().any(|rule| rule.arity == arity && rule.name == name)
        })
    }
}

/// Whether a caller is a node of the space or one of its agents, which can read all facts anyway.
fn is_member(caller: &Caller) -> bool {
    caller.role != "stranger" && !caller.is_visitor()
}

/// The error for a visitor's call of an export without a signature.
fn untyped((name, arity): (&str, usize)) -> Ball {
    let formal = [Term::atom("call"), Term::atom("remote"), indicator(name, arity)];
    let hint = "a token reaches only exports that say which arguments are inputs: export it with a signature, \
                such as note(+key:string, -text:string)";
    Term::structure("error", [Term::structure("permission_error", formal), Term::atom(hint)])
}

/// Returns the predicates that a goal calls. What is no goal yet is called as by call/1.
fn called_by(goal: &Term) -> Vec<(&str, usize)> {
    let (mut called, mut open) = (Vec::new(), vec![goal]);
    // A goal from elsewhere may be nested deeply.
    while let Some(goal) = open.pop() {
        match goal {
            Term::Compound(name, args) if CONTROL.contains(&(&**name, args.len())) => {
                open.extend(args.iter().rev());
            }
            goal => called.push(predicate(goal).unwrap_or(("call", 1))),
        }
    }
    called
}

/// Returns the numbers of a term's variables.
fn variables_in(term: &Term) -> Vec<u32> {
    let (mut variables, mut open) = (Vec::new(), vec![term]);
    while let Some(term) = open.pop() {
        match term {
            Term::Var(n) => variables.push(*n),
            term => open.extend(term.parts()),
        }
    }
    variables
}

/// Returns the name and arity of the predicate that a goal calls.
fn predicate(goal: &Term) -> Result<(&str, usize), Ball> {
    match goal {
        Term::Atom(name) => Ok((&**name, 0)),
        Term::Compound(name, args) => Ok((&**name, args.len())),
        Term::List(_) | Term::String(_) | Term::Partial(..) => Ok((".", 2)),
        Term::Var(_) => Err(errors::error(Term::atom("instantiation_error"))),
        other => {
            let culprit = [Term::atom("callable"), other.clone()];
            Err(errors::error(Term::structure("type_error", culprit)))
        }
    }
}

fn indicator(name: &str, arity: usize) -> Term {
    Term::structure("/", [Term::atom(name), Term::integer(arity as u64)])
}

/// Whether a caller is meant by `members`, `users`, `anyone`, `agent(Name)`, `role(Role)` or `webhook(Scheme, Secret)`.
fn is_one_of(to: &Term, caller: &Caller) -> bool {
    if to.predicate() == Some(("webhook", 2)) {
        return caller.role == Caller::WEBHOOK
            && to.parts().next().is_some_and(|it| chars(it) == caller.node);
    }
    let is_for_users = to.predicate() == Some(("users", 0));
    if is_for_users || caller.is_outsider() {
        return is_for_users && caller.role == Caller::USER;
    }
    let is_of_space = caller.role != "stranger";
    match to {
        Term::Atom(who) => &**who == "anyone" || is_of_space,
        Term::Compound(what, args) => {
            let wanted = args.first().map(chars).unwrap_or_default();
            match &**what {
                "agent" => {
                    let instance_of = caller.agent.split('@').next();
                    is_of_space && (caller.agent == wanted || instance_of == Some(&wanted))
                }
                _ => caller.role == wanted,
            }
        }
        _ => false,
    }
}

/// Returns what a program says about a predicate: the comment lines before its first clause, without their signs and
/// the line that repeats its name.
pub(super) fn comment_of(text: &str, name: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let Some(clause) = Export::first_clause(text, name) else { return String::new() };
    let comment = lines[..clause].iter().rev().take_while(|line| line.starts_with('%'));
    let mut comment: Vec<&str> =
        comment.map(|line| line.trim_start_matches(['%', '!']).trim()).collect();
    comment.reverse();
    let is_head =
        |line: &&str| line.starts_with(name) && (line.contains('(') || line.contains(" is "));
    comment.retain(|line| !line.is_empty() && !is_head(line));
    comment.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    #[test]
    fn who_may_call_what_is_as_declared() {
        let term = |text: &str| read(text, Dialect::Scryer).unwrap();
        let caller = |agent: &str, role: &str| Caller {
            is_acted: false,
            claims: String::new(),
            agent: agent.to_owned(),
            node: "n".to_owned(),
            role: role.to_owned(),
        };
        let mut exports = Exports::default();
        let goal = term("p(1)");
        assert!(exports.permit(&caller("", "voter"), &goal).is_ok());
        assert!(exports.permit(&caller("", "stranger"), &goal).is_err());
        exports.add("p".into(), 1, &term("[agent(shop)]"), &term("[answers(3)]"));
        exports.add("p".into(), 1, &term("[role(observer)]"), &term("[]"));
        exports.add("q".into(), 0, &term("[anyone]"), &term("[]"));
        let answers = |agent: &str, role: &str, goal: &str| {
            let permitted = exports.permit(&caller(agent, role), &term(goal));
            permitted.ok().map(|(limits, _)| limits.answers)
        };
        assert_eq!(answers("shop", "voter", "p(1)"), Some(3));
        assert_eq!(answers("shop@n", "voter", "p(1)"), Some(3));
        assert_eq!(answers("shops", "voter", "p(1)"), None);
        assert_eq!(answers("", "observer", "p(1)"), Some(0));
        assert_eq!(answers("shop", "stranger", "p(1)"), None);
        assert_eq!(answers("", "stranger", "q"), Some(0));
        assert_eq!(answers("shop", "voter", "p(1, 2)"), None);
        assert_eq!(answers("shop", "voter", "[q]"), None);
        assert_eq!(answers("shop", "voter", "(p(X), X > 1 ; \\+ q)"), Some(3));
        assert_eq!(answers("shop", "voter", "(p(X), r)"), None);
        assert_eq!(answers("shop", "voter", "(p(X), Y)"), None);
        assert_eq!(answers("", "stranger", "(q, X is 9 ** 9)"), Some(0));
        assert_eq!(answers("", "stranger", "X is 9 ** 9"), None, "it would have no limits");
        assert_eq!(exports.indicators(), term("[p/1, q/0]"));
    }

    #[test]
    fn a_signature_binds_all_but_the_administrator_and_a_token_needs_one() {
        let term = |text: &str| read(text, Dialect::Scryer).unwrap();
        let mut exports = Exports::default();
        for (name, arity) in [("typed", 2), ("untyped", 1), ("bare", 0)] {
            exports.add(name.into(), arity, &term("[anyone]"), &term("[]"));
        }
        let signature = Signature::of(&term("typed(+(key):integer, -(text):atom)")).unwrap();
        exports.signatures.push(Arc::new(signature));
        // For the administrator, a member, a stranger and a token.
        for (goal, wanted) in [
            ("typed(1, T)", [true; 4]),
            ("bare", [true; 4]),
            ("typed(K, T)", [true, false, false, false]),
            ("(bare ; K = K, typed(K, T))", [true, false, false, false]),
            ("typed(one, T)", [true, false, false, false]),
            ("typed(1, a)", [true, true, false, false]),
            ("untyped(K)", [true, true, true, false]),
            ("(bare, untyped(1))", [true, true, true, false]),
        ] {
            let found = [Caller::ADMIN, "voter", "stranger", Caller::VISITOR].map(|role| {
                let [agent, node, claims] = [const { String::new() }; 3];
                let caller = Caller { is_acted: false, agent, node, claims, role: role.to_owned() };
                exports.permit(&caller, &term(goal)).is_ok()
            });
            assert_eq!(found, wanted, "{goal}");
        }
    }

    #[test]
    fn a_visitor_passes_a_new_variable_for_each_output() {
        let term = |text: &str| read(text, Dialect::Scryer).unwrap();
        let [agent, node, claims] = [const { String::new() }; 3];
        let visitor =
            Caller { is_acted: false, agent, node, claims, role: Caller::VISITOR.to_owned() };
        let member = Caller { role: "voter".to_owned(), ..visitor.clone() };
        let mut exports = Exports::default();
        exports.add("p".into(), 2, &term("[members]"), &term("[]"));
        let signature = Signature::of(&term("p(-(a):json, -(b):json)")).unwrap();
        exports.signatures.push(Arc::new(signature));
        for (goal, is_permitted) in [
            ("p(A, B)", true),
            ("(p(_, _), p(A, _), A = 1)", true),
            ("(p(A, B) ; A = 1 ; p(B, A))", true),
            ("(A = 1 -> true ; p(A, _))", true),
            ("p(1, B)", false),
            ("p([A|_], B)", false),
            ("p(A, A)", false),
            ("(f([x|A]) = f([x]), p(A, _))", false),
            ("(p(A, _), p(_, A))", false),
            ("((A = 1 ; true), p(A, _))", false),
            ("((true ; A = 1), p(A, _))", false),
            ("(A = 1, (fail ; p(A, _)))", false),
            ("(A = 1 -> \\+ p(A, _) ; true)", false),
        ] {
            assert_eq!(exports.permit(&visitor, &term(goal)).is_ok(), is_permitted, "{goal}");
            assert!(exports.permit(&member, &term(goal)).is_ok(), "{goal}");
        }
    }

    #[test]
    fn the_comment_before_the_first_clause_is_found() {
        let text = "% Of something else.\n\n%% book(?Title, ?Year) is nondet.\n%\n% The books\n% of the library.\n\
                    book(a, 1).\nbook(b, 2).\nshelf :- true.\n";
        assert_eq!(comment_of(text, "book"), "The books of the library.");
        assert_eq!(comment_of(text, "shelf"), "");
        assert_eq!(comment_of(text, "boo"), "");
    }
}
