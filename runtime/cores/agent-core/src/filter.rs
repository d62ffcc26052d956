//! Which events and ordered datagrams a program may have a clause for. An agent passes over all others without its engine.
//!
//! The filter follows from the annotations of the agent's claim, so all members have the same one. It errs only towards taking
//! an event: it compares atoms, small integers and functors, on which both engines agree however a term is spelled.
//!
//! An engine reports these heads, beside `start` and those of results:
//!
//! | head | meaning |
//! |---|---|
//! | `event(From, Term)` | a clause for events |
//! | `udp(Term)` | a clause for datagrams that are terms |
//! | `datagram` | a clause for datagrams that are bytes |
//! | `fixed` | there are no other clauses, and the program cannot add any while it runs |

use crate::swi_datagrams::swi_term;
use synod_api::hex::{hex, unhex};
use synod_core::agenda::{SENDER, workflow_in};
use synod_core::apply::Change;
use synod_core::command::{Declaration, whole_name};
use synod_core::datagrams::Datagram;
use synod_core::kb::Indicator;
use synod_core::replies::is_awaited;
use synod_core::spellings::MARK;
use synod_engine_api::frame::Trigger;
use synod_term::{Term, shape};

/// What the names of the annotations of heads begin with. The encoded head follows, in hexadecimal.
pub const HANDLER: &str = "$on:";
/// The same for the heads that only the filter reads. Releases up to 0.5.0 know these as annotations, and find no head in them.
const OF_FILTER: &str = "$on:=";
/// Stands among these in each claim that has all heads for datagrams.
const ALL_DATAGRAMS: &str = "all_datagrams";
/// How deep a head is compared.
const MAX_DEPTH: usize = 8;

/// The default takes everything, as does that of a claim of Synod 0.5.0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filter {
    /// The agent's name without its node and partition.
    agent: String,
    /// The sender and the term of each clause for events, if all are known.
    events: Option<Vec<[Form; 2]>>,
    datagrams: Option<Datagrams>,
}

/// The clauses for datagrams.
#[derive(Clone, Debug, Default, PartialEq)]
struct Datagrams {
    terms: Vec<Form>,
    takes_bytes: bool,
    is_swi: bool,
}

/// A part of a head, as far as it is compared.
#[derive(Clone, Debug, PartialEq)]
enum Form {
    Any,
    /// Its encoding.
    Integer(Vec<u8>),
    /// An atom has no arguments.
    Functor(String, Vec<Self>),
}

/// Returns the functor of a term, unless an engine may know the term by another one.
fn plain_functor(term: &[u8]) -> Option<(&str, usize)> {
    shape::predicate(term)
        .filter(|(name, _)| !name.starts_with('$') && !matches!(*name, "[]" | "[|]" | "rdiv"))
}

/// These are the first two major types of CBOR.
fn is_small_integer(term: &[u8]) -> bool {
    term.first().is_some_and(|head| head >> 5 <= 1)
}

impl Form {
    fn of(term: &[u8], depth: usize) -> Self {
        match plain_functor(term) {
            Some((name, _)) if depth < MAX_DEPTH => {
                let arguments = shape::arguments(term).map(|it| Self::of(it, depth + 1));
                Self::Functor(name.to_owned(), arguments.collect())
            }
            _ if is_small_integer(term) => Self::Integer(term.to_vec()),
            _ => Self::Any,
        }
    }

    /// `functor` is the term's [`plain_functor`].
    fn may_match(&self, term: &[u8], functor: Option<(&str, usize)>) -> bool {
        match (self, functor) {
            (Self::Any, _) => true,
            (Self::Integer(_), Some(_)) => false,
            (Self::Functor(name, parts), Some((other, arity))) => {
                let fits = |(part, it): (&Self, &[u8])| part.may_match(it, plain_functor(it));
                name == other
                    && parts.len() == arity
                    && parts.iter().zip(shape::arguments(term)).all(fits)
            }
            (Self::Integer(own), None) if is_small_integer(term) => own == term,
            (_, None) => !is_small_integer(term) && shape::functor(term) != Some((".", 2)),
        }
    }

    fn may_be_atom(&self, atom: &str) -> bool {
        match self {
            Self::Any => true,
            Self::Integer(_) => false,
            Self::Functor(name, parts) => name == atom && parts.is_empty(),
        }
    }
}

impl Filter {
    /// Whether a head that an engine reports serves only the filter.
    pub fn is_own_head(head: &[u8]) -> bool {
        matches!(shape::predicate(head), Some(("fixed" | "datagram", 0) | ("udp", 1)))
    }

    /// Returns the annotations for such heads. `datagrams` says whether the program is sent ordered datagrams at all.
    pub fn annotations(heads: &[Vec<u8>], datagrams: bool) -> Vec<Declaration> {
        let mut all = heads.to_vec();
        let mut added = vec![Term::atom(ALL_DATAGRAMS)];
        if datagrams && !heads.iter().any(|it| shape::predicate(it) == Some(("fixed", 0))) {
            all.clear();
            added.extend([Term::atom("datagram"), Term::structure("udp", [Term::Var(0)])]);
        }
        all.extend(added.iter().filter_map(|it| it.encode().ok()));
        let annotation = |head: &Vec<u8>| Declaration {
            predicate: Indicator::new(&format!("{OF_FILTER}{}", hex(head)), 0),
            keys: Vec::new(),
        };
        all.iter().map(annotation).collect()
    }

    /// Returns the heads for datagrams among the annotations of a claim.
    pub fn datagram_heads(declared: &[Declaration]) -> impl Iterator<Item = Vec<u8>> {
        let heads =
            declared.iter().filter_map(|it| unhex(it.predicate.name.strip_prefix(OF_FILTER)?));
        heads.filter(|it| matches!(shape::predicate(it), Some(("datagram", 0) | ("udp", 1))))
    }

    /// Reads the filter of an agent, an instance or a partition from what the agent's claim declares.
    pub fn of_claim(agent: &str, declared: &[Declaration]) -> Self {
        let heads = declared.iter().filter_map(|it| {
            let name = &it.predicate.name;
            unhex(name.strip_prefix(OF_FILTER).or_else(|| name.strip_prefix(HANDLER))?)
        });
        let is_swi = declared.iter().any(|it| it.predicate == *MARK);
        Self::of_heads(agent, &heads.collect::<Vec<_>>(), is_swi)
    }

    /// Returns the filter for the heads that an engine has reported.
    pub fn of_heads(agent: &str, heads: &[Vec<u8>], is_swi: bool) -> Self {
        let (mut events, mut datagrams) = (Vec::new(), Datagrams { is_swi, ..Default::default() });
        let (mut is_fixed, mut has_all_datagrams) = (false, false);
        for head in heads {
            let form = |n| shape::argument(head, n).map_or(Form::Any, |it| Form::of(it, 0));
            match shape::predicate(head) {
                Some(("event", 2)) => events.push([form(1), form(2)]),
                Some(("udp", 1)) => datagrams.terms.push(form(1)),
                Some(("datagram", 0)) => datagrams.takes_bytes = true,
                Some(("fixed", 0)) => is_fixed = true,
                Some((ALL_DATAGRAMS, 0)) => has_all_datagrams = true,
                _ => {}
            }
        }
        Self {
            agent: without_node(whole_name(agent)).to_owned(),
            events: is_fixed.then_some(events),
            datagrams: (is_fixed || has_all_datagrams).then_some(datagrams),
        }
    }

    /// Whether the agent takes an event or an ordered datagram of a change.
    pub fn takes(&self, change: &Change, event: &[u8]) -> bool {
        // A sender that waits has to know who reports, and goes by the term alone.
        self.takes_from((!is_awaited(change)).then_some(&*change.by), event)
    }

    /// The same for one of an agent or session with this name, or else for an event of any sender.
    pub fn takes_from(&self, by: Option<&str>, event: &[u8]) -> bool {
        match by.is_some_and(|by| Datagram::is_one(by, event)) {
            true => self.datagrams.as_ref().is_none_or(|it| it.take(event)),
            false => self.takes_event(by, event),
        }
    }

    /// Whether it takes a trigger. It takes all but events and ordered datagrams.
    pub fn takes_trigger(&self, trigger: &Trigger) -> bool {
        match trigger {
            Trigger::Event { from, term, .. } => self.takes_event(Some(from), term),
            Trigger::OrderedDatagram { heard, .. } => self.datagrams.as_ref().is_none_or(|it| {
                if heard.is_term { it.take_term(&heard.payload) } else { it.takes_bytes }
            }),
            _ => true,
        }
    }

    /// Whether the claim says which datagrams the agent takes.
    pub fn knows_datagrams(&self) -> bool {
        self.datagrams.is_some()
    }

    fn takes_event(&self, by: Option<&str>, event: &[u8]) -> bool {
        let Some(clauses) = &self.events else { return true };
        let functor = plain_functor(event);
        // The steps of a workflow go to its agent, and to no clause.
        if functor.is_none()
            && let Some([owner, ..]) = workflow_in(event)
        {
            return shape::predicate(owner).is_none_or(|it| without_node(it.0) == self.agent);
        }
        // An agent that has the name of the schedules' sender gets another one in triggers.
        let is_from = |from: &Form| by.is_none_or(|by| by == SENDER || from.may_be_atom(by));
        clauses.iter().any(|[from, term]| term.may_match(event, functor) && is_from(from))
    }
}

impl Datagrams {
    fn take(&self, event: &[u8]) -> bool {
        // Most programs take all or none, and decoding costs more than the rest of the filter.
        match (self.takes_bytes, &self.terms[..]) {
            (false, []) => false,
            (true, terms) if terms.contains(&Form::Any) => true,
            _ => Datagram::payload(event).is_none_or(|bytes| {
                let term = swi_term(&bytes, self.is_swi).ok().flatten();
                term.map_or(self.takes_bytes, |term| self.take_term(&term))
            }),
        }
    }

    fn take_term(&self, term: &[u8]) -> bool {
        self.terms.iter().any(|it| it.may_match(term, plain_functor(term)))
    }
}

fn without_node(name: &str) -> &str {
    name.split_once('@').map_or(name, |(name, _)| name)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use synod_core::datagrams::Capturer;
    use synod_term::text::{Dialect, read, read_as_written};

    /// Returns what the claim of a program with these heads declares.
    pub(crate) fn declared(heads: &[&str], datagrams: bool) -> Vec<Declaration> {
        let heads = heads.iter().map(|it| read(it, Dialect::Scryer).unwrap().encode().unwrap());
        let (own, others): (Vec<_>, Vec<_>) = heads.partition(|it| Filter::is_own_head(it));
        let others = others.iter().map(|it| Declaration {
            predicate: Indicator::new(&format!("{HANDLER}{}", hex(it)), 0),
            keys: Vec::new(),
        });
        others.chain(Filter::annotations(&own, datagrams)).collect()
    }

    fn takes(heads: &[&str], by: &str, event: &str) -> bool {
        let event = read_as_written(event, Dialect::Swi).unwrap().encode().unwrap();
        Filter::of_claim("shop@north", &declared(heads, false)).takes_from(Some(by), &event)
    }

    #[test]
    fn an_event_is_passed_over_only_if_no_engine_could_match_it() {
        for (head, taken, passed) in [
            ("job(a, _)", &["job(a, 1)", "job(X, 1)", "X"][..], &["job(b, 1)", "job(a)", "7"][..]),
            ("n(7)", &["n(7)", "n(_)"], &["n(8)", "n(-7)", "n(a)", "n([7])", "\"n\""]),
            ("f(g(_))", &["f(g(1))", "f('$sealed'(x))", "'$sealed'(x)"], &["f(h(1))", "f(g)"]),
            ("t(\"ab\")", &["t(\"ab\")", "t([a,b])"], &["u(\"ab\")"]),
            ("t([])", &["t([])", "t(\"\")", "t('[]')"], &[]),
            ("r(rdiv(_, _))", &["r(rdiv(1,3))", "r(1r3)"], &[]),
            ("z(0.0)", &["z(-0.0)"], &[]),
            ("'$dict'(_, _)", &["_{a:1}"], &[]),
            ("_", &["a", "1", "[]", "'$workflow'(shop, k, x)"], &["'$workflow'(other, k, x)"]),
        ] {
            let heads = ["fixed", &format!("event(_, {head})")];
            taken.iter().for_each(|it| assert!(takes(&heads, "c", it), "{head} takes {it}"));
            passed.iter().for_each(|it| assert!(!takes(&heads, "c", it), "{head} passes {it}"));
        }
    }

    #[test]
    fn senders_count_and_workflows_and_open_programs_need_no_clause() {
        let heads = ["fixed", "event(schedule, _)", "event(bob, hello)"];
        assert!(takes(&heads, "schedule", "tick") && takes(&heads, "bob", "hello"));
        assert!(!takes(&heads, "ann", "tick") && !takes(&heads, "ann", "hello"));
        assert!(takes(&["fixed"], "c", "'$workflow'(shop, k, x)") && !takes(&["fixed"], "c", "X"));
        assert!(takes(&["event(_, a)"], "c", "b"));
    }

    #[test]
    fn datagrams_are_taken_by_their_kind_and_term() {
        let taken = |heads: &[&str], datagrams| {
            let filter = Filter::of_claim("a", &declared(heads, datagrams));
            [&b"%-prolog-\nsend(temp(1))"[..], b"%-prolog-\nsend(wind(1))", b"raw"].map(|bytes| {
                let by = Capturer { tunnel: "t".into(), node: "n".into(), site: None };
                let (to, from) = (([239, 0, 0, 2], 5).into(), ([10, 0, 0, 1], 7).into());
                let event = Datagram { by, to, from, bytes: bytes.to_vec() }.event();
                filter.takes_from(Some("tunnel:t"), &event.unwrap())
            })
        };
        assert_eq!(taken(&["fixed", "udp(temp(_))"], true), [true, false, false]);
        assert_eq!(taken(&["fixed", "datagram"], true), [false, false, true]);
        assert_eq!(taken(&["fixed", "event(_, _)"], false), [false; 3]);
        assert_eq!(taken(&["udp(temp(_))"], true), [true; 3], "it may add clauses");
        assert_eq!(taken(&[], false), [false; 3]);
    }
}
