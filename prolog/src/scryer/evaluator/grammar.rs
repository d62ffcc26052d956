//! Grammar rules as the clauses that the machine makes of them.

use synod_term::Term;

/// Levels of a rule's body, which is read recursively.
const MAX_LEVELS: usize = 200;

/// Returns the clause of a grammar rule, and any other term as it is.
pub(super) fn translated(term: Term) -> Term {
    let Term::Compound(name, parts) = &term else { return term };
    let ("-->", [head, body]) = (&**name, parts.as_slice()) else { return term };
    let mut lists = Lists { next: last_variable(&term).map_or(0, |n| n + 1) };
    let (before, after) = (lists.fresh(), lists.fresh());
    let (head, body) = match head {
        Term::Compound(name, parts) if &**name == "," && parts.len() == 2 => {
            let rest = lists.fresh();
            let both = lists.body(body, &before, &rest, 0).zip(terminals(&parts[1], &after, &rest));
            (&parts[0], both.map(|(body, pushed)| Term::structure(",", [body, pushed])))
        }
        head => (head, lists.body(body, &before, &after, 0)),
    };
    // No predicate has this name, so the evaluator gives up there.
    let body = body.unwrap_or_else(|| Term::atom("$beyond"));
    match nonterminal(head, &before, &after, 0) {
        Some(head) => Term::structure(":-", [head, body]),
        None => term,
    }
}

/// Makes the variables for the lists between the parts of a body.
struct Lists {
    next: u32,
}

impl Lists {
    fn fresh(&mut self) -> Term {
        self.next += 1;
        Term::Var(self.next - 1)
    }

    fn body(&mut self, body: &Term, before: &Term, after: &Term, level: usize) -> Option<Term> {
        let level = (level < MAX_LEVELS).then_some(level + 1)?;
        let and_nothing = |goal: &Term| {
            let same = Term::structure("=", [before.clone(), after.clone()]);
            Some(Term::structure(",", [goal.clone(), same]))
        };
        match body {
            Term::Var(_) => {
                Some(Term::structure("phrase", [body.clone(), before.clone(), after.clone()]))
            }
            Term::List(_) | Term::String(_) => terminals(body, before, after),
            Term::Atom(name) if &**name == "!" => and_nothing(body),
            Term::Compound(name, parts) => match (&**name, parts.as_slice()) {
                ("{}", [goal]) => and_nothing(goal),
                (name @ ("," | "->"), [first, second]) => {
                    let between = self.fresh();
                    let first = self.body(first, before, &between, level)?;
                    Some(Term::structure(name, [first, self.body(second, &between, after, level)?]))
                }
                (";" | "|", [first, second]) => {
                    let first = self.body(first, before, after, level)?;
                    Some(Term::structure(";", [first, self.body(second, before, after, level)?]))
                }
                _ => nonterminal(body, before, after, level),
            },
            _ => nonterminal(body, before, after, level),
        }
    }
}

fn terminals(list: &Term, before: &Term, after: &Term) -> Option<Term> {
    let items = match list {
        Term::List(items) => items.clone(),
        Term::String(text) => text.chars().map(|c| Term::atom(c.to_string())).collect(),
        _ => return None,
    };
    Some(Term::structure("=", [before.clone(), Term::partial(items, after.clone())]))
}

fn nonterminal(term: &Term, before: &Term, after: &Term, level: usize) -> Option<Term> {
    let lists = [before.clone(), after.clone()];
    match term {
        Term::Compound(name, parts) if &**name == ":" && parts.len() == 2 && level < MAX_LEVELS => {
            let goal = nonterminal(&parts[1], before, after, level + 1)?;
            Some(Term::structure(":", [parts[0].clone(), goal]))
        }
        Term::Compound(name, parts) => {
            Term::compound(name.clone(), [parts, &lists[..]].concat()).ok()
        }
        Term::Atom(name) => Some(Term::structure(name.clone(), lists)),
        _ => None,
    }
}

fn last_variable(term: &Term) -> Option<u32> {
    let (mut open, mut last) = (vec![term], None);
    while let Some(term) = open.pop() {
        match term {
            Term::Var(n) => last = last.max(Some(*n)),
            term => open.extend(term.parts()),
        }
    }
    last
}
