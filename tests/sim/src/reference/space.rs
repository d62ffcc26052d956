//! Reference model of a space, with all versions of its facts.

use super::members::Members;
use super::origins::{Admission, Agent, Session, Turn};
use super::verdict::{Reason, Verdict};
use super::{Facts, Write, indicator};
use std::collections::BTreeMap;
use std::rc::Rc;
use synod_core::command::{Claim, ClientNumber, Command, Letter, Origin};
use synod_core::kb::{Indicator, Position};
use synod_term::Term;

/// A space.
#[derive(Clone, Debug)]
pub struct Space {
    /// The facts at each index; the first version is empty.
    versions: Vec<Facts>,
    /// (index, fact) of every fact that was added or removed.
    written: Vec<(u64, Rc<Term>)>,
    /// All sessions that were opened.
    pub sessions: Vec<Session>,
    /// All agents that were claimed.
    pub agents: BTreeMap<String, Agent>,
    /// Modules: the text, the index at which it was published, and the index that it replaced.
    pub modules: BTreeMap<String, (String, u64, u64)>,
    /// The membership.
    pub members: Members,
    /// The latest time of a command.
    pub time: u64,
}

/// A call of a transaction, and the declared keys that its replica knew.
#[derive(Clone, Debug)]
pub struct Call {
    /// The goal.
    pub goal: Term,
    /// The declared arguments.
    pub keys: Vec<u32>,
}

/// A transaction, with its calls, which its command does not contain.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The session or agent that made it.
    pub origin: Origin,
    /// The index at which it read.
    pub version: u64,
    /// Its calls.
    pub calls: Vec<Call>,
    /// Its writes.
    pub writes: Vec<Write>,
}

impl Default for Space {
    fn default() -> Self {
        Self {
            versions: vec![Facts::default()],
            written: Vec::new(),
            sessions: Vec::new(),
            agents: BTreeMap::new(),
            modules: BTreeMap::new(),
            members: Members::default(),
            time: 0,
        }
    }
}

impl Space {
    /// Returns the index of the last command.
    pub fn index(&self) -> u64 {
        self.versions.len() as u64 - 1
    }

    /// Returns the facts at an index.
    pub fn at(&self, index: u64) -> &Facts {
        &self.versions[index as usize]
    }

    /// Returns the facts after the last command.
    pub fn now(&self) -> &Facts {
        self.at(self.index())
    }

    /// Sets the time of the next command. Time never goes backwards.
    pub fn stamp(&mut self, time: u64) {
        self.time = self.time.max(time);
    }

    /// Applies a command other than a transaction.
    pub fn apply(&mut self, command: &Command) -> Verdict {
        self.versions.push(self.now().clone());
        let index = self.index();
        let committed = Verdict::Committed(index);
        match command {
            Command::OpenSession { label, nonce } => {
                let known = self.sessions.iter().find(|session| session.is_of(label, nonce));
                if let Some(session) = known {
                    return Verdict::Committed(session.id);
                }
                self.sessions.push(Session::new(index, label.clone(), *nonce));
                committed
            }
            Command::Claim(claim) => self.claim(claim.clone()),
            Command::Letter(letter) => {
                let &Letter { epoch, seq, from, to, .. } = letter;
                let Some(agent) = self.agents.get_mut(&letter.agent) else {
                    return Verdict::Refused(index, Reason::StaleEpoch);
                };
                let turn = Turn { epoch, seq, from, to };
                match agent.admit(turn, index) {
                    Admission::New => {}
                    Admission::Again(verdict) => return verdict,
                    Admission::Refused(why) => return Verdict::Refused(index, why),
                }
                // The event's position is the last one before the new cursor.
                let position = match (from < to, to.n) {
                    (false, _) => Position { index, n: 0 },
                    (true, 0) => from,
                    (true, n) => Position { index: to.index, n: n - 1 },
                };
                agent.letters.insert(position, letter.clone());
                agent.record(turn, committed);
                committed
            }
            Command::Release { agent, epoch } => {
                match self.agents.get_mut(agent).filter(|agent| agent.epoch == *epoch) {
                    Some(agent) => {
                        agent.is_held = false;
                        committed
                    }
                    None => Verdict::Refused(index, Reason::StaleEpoch),
                }
            }
            Command::DropLetters { agent, positions } => {
                if let Some(agent) = self.agents.get_mut(agent) {
                    agent.letters.retain(|position, _| !positions.contains(position));
                }
                committed
            }
            Command::PublishModule { name, text, after } => {
                let was = self.modules.get(name).cloned();
                match was {
                    Some((known, at, since)) if known == *text && since == *after => {
                        Verdict::Committed(at)
                    }
                    was if was.as_ref().map_or(0, |(_, at, _)| *at) == *after => {
                        self.modules.insert(name.clone(), (text.clone(), index, *after));
                        committed
                    }
                    _ => Verdict::Refused(index, Reason::StaleModule),
                }
            }
            Command::Admit(admit) => match self.members.admit(admit, index, self.time) {
                Ok(since) => Verdict::Committed(since),
                Err(why) => Verdict::Refused(index, why),
            },
            Command::IssueTicket(issue) => {
                self.members.issue(issue, index, self.time);
                committed
            }
            Command::RevokeTickets { hashes, after } => {
                self.members.revoke(hashes, *after);
                committed
            }
            Command::Configure(configure) => {
                self.members.configure(configure);
                committed
            }
            Command::Recover(recover) => match self.members.recover(recover, index) {
                Ok(()) => committed,
                Err(why) => Verdict::Refused(index, why),
            },
            // They change the outcome of no other command.
            Command::Reserve(_) | Command::Unreserve { .. } => committed,
            Command::Checkpoint(checkpoint) => match self.members.checkpoint(checkpoint, index) {
                Ok(()) => committed,
                Err(why) => Verdict::Refused(index, why),
            },
            // `transact` applies transactions. The others have tests of their own.
            Command::Transact(_)
            | Command::Rewind(_)
            | Command::Exchange(_)
            | Command::Raise { .. }
            | Command::CorrectTime => Verdict::Refused(index, Reason::Malformed),
        }
    }

    /// Applies bytes that are not a command.
    pub fn apply_junk(&mut self) -> Verdict {
        self.versions.push(self.now().clone());
        Verdict::Refused(self.index(), Reason::Malformed)
    }

    fn claim(&mut self, claim: Claim) -> Verdict {
        let index = self.index();
        let declared = claim.declared.clone();
        let verdict = match self.agents.get_mut(&claim.agent) {
            Some(agent) => agent.claim(claim, index),
            None if claim.after != 0 => Verdict::Refused(index, Reason::StaleEpoch),
            None => {
                self.agents.insert(claim.agent.clone(), Agent::new(claim, index));
                Verdict::Committed(index)
            }
        };
        if verdict == Verdict::Committed(index)
            && let Some(facts) = self.versions.last_mut()
        {
            declared.iter().for_each(|declaration| facts.declare(declaration));
        }
        verdict
    }

    /// Applies a transaction.
    pub fn transact(&mut self, attempt: &Attempt) -> Verdict {
        let before = self.now().clone();
        self.versions.push(before);
        let index = self.index();
        let admission = match &attempt.origin {
            Origin::Session { id, seq, acked } => self.admit(*id, *seq, *acked),
            Origin::Sessions(numbers) => self.admit_all(numbers),
            Origin::Agent { name, .. } => {
                match (self.agents.get_mut(name), turn(&attempt.origin)) {
                    (Some(agent), Some(turn)) => agent.admit(turn, index),
                    _ => Admission::Refused(Reason::StaleEpoch),
                }
            }
        };
        let verdict = match admission {
            Admission::New if self.lacks_letter(&attempt.origin) => {
                Verdict::Refused(index, Reason::NoLetter)
            }
            Admission::New => match self.validate(attempt) {
                Ok(()) => Verdict::Committed(index),
                Err(why) => Verdict::Refused(index, why),
            },
            Admission::Again(verdict) => return verdict,
            Admission::Refused(why) => return Verdict::Refused(index, why),
        };
        if verdict == Verdict::Committed(index) {
            self.write(&attempt.writes);
        }
        match (&attempt.origin, turn(&attempt.origin)) {
            (Origin::Session { id, seq, .. }, _) => self.record(*id, *seq, verdict),
            (Origin::Sessions(numbers), _) => {
                numbers.iter().for_each(|of| self.record(of.id, of.seq, verdict));
            }
            (Origin::Agent { name, .. }, turn) => {
                let agent = self.agents.get_mut(name).zip(turn);
                agent.into_iter().for_each(|(agent, turn)| agent.record(turn, verdict));
                if verdict == Verdict::Committed(index)
                    && let Some((agent, letter)) =
                        self.agents.get_mut(name).zip(letter(&attempt.origin))
                {
                    agent.letters.remove(&letter);
                }
            }
        }
        verdict
    }

    fn admit(&mut self, id: u64, seq: u64, acked: u64) -> Admission {
        match self.sessions.iter_mut().find(|session| session.id == id) {
            Some(session) => session.admit(seq, acked),
            None => Admission::Refused(Reason::NoSession),
        }
    }

    /// A transaction of several clients is new if it is that to all. It was applied before if each of them has that result.
    fn admit_all(&mut self, numbers: &[ClientNumber]) -> Admission {
        let mut known = Vec::new();
        for number in numbers {
            match self.admit(number.id, number.seq, number.acked) {
                Admission::New => known.push(None),
                Admission::Again(verdict) => known.push(Some(verdict)),
                refused @ Admission::Refused(_) => return refused,
            }
        }
        match known.first() {
            Some(first) if known.iter().all(|of| of == first) => {
                first.map_or(Admission::New, Admission::Again)
            }
            _ => Admission::Refused(Reason::OutOfWindow),
        }
    }

    fn record(&mut self, id: u64, seq: u64, verdict: Verdict) {
        let session = self.sessions.iter_mut().find(|session| session.id == id);
        session.into_iter().for_each(|session| session.record(seq, verdict));
    }

    /// Whether the origin names a dead letter that does not exist.
    fn lacks_letter(&self, origin: &Origin) -> bool {
        let Origin::Agent { name, letter: Some(letter), .. } = origin else { return false };
        self.agents.get(name).is_none_or(|agent| !agent.letters.contains_key(letter))
    }

    /// Checks whether a transaction may commit as the last command.
    fn validate(&self, attempt: &Attempt) -> Result<(), Reason> {
        let Attempt { origin: _, version, calls, writes } = attempt;
        if *version >= self.index() {
            return Err(Reason::Malformed);
        }
        let retracts = writes.iter().filter_map(|write| match write {
            Write::Retract(predicate, order) => Some((predicate, *order)),
            Write::Assert(..) | Write::Emit(_) => None,
        });
        let retracts: Vec<_> = retracts.collect();
        // An argument has stamps only from when it was declared.
        let known = |call: &Call| {
            let declared = self.at(*version).declared.get(&indicator(&call.goal));
            call.key().is_none_or(|key| key == 1 || declared.is_some_and(|d| d.contains(&key)))
        };
        if !calls.iter().all(known) {
            return Err(Reason::TooOld);
        }
        let is_there = |predicate: &Indicator, order: i64| {
            self.now().of(predicate).iter().any(|fact| fact.order == order)
        };
        let is_gone = retracts.iter().any(|(predicate, order)| !is_there(predicate, *order));
        if is_gone || self.overlaps(*version, calls) { Err(Reason::Conflict) } else { Ok(()) }
    }

    fn write(&mut self, writes: &[Write]) {
        let index = self.index();
        let Some(facts) = self.versions.last_mut() else { return };
        for (n, write) in (0..).zip(writes) {
            match write {
                Write::Assert(end, fact) => {
                    facts.assert(*end, Position { index, n }, fact);
                    self.written.push((index, fact.clone()));
                }
                Write::Retract(predicate, order) => {
                    if let Some(fact) = facts.retract(predicate, *order) {
                        self.written.push((index, fact.term));
                    }
                }
                Write::Emit(_) => {}
            }
        }
    }

    /// Whether any call has different answers at two indexes.
    pub fn has_changed(&self, then: u64, now: u64, calls: &[Call]) -> bool {
        let (then, now) = (self.at(then), self.at(now));
        calls.iter().any(|call| then.answers(&call.goal) != now.answers(&call.goal))
    }

    /// Whether, by the rules for stamps, a write after `version` may have changed the answers of a call.
    pub fn overlaps(&self, version: u64, calls: &[Call]) -> bool {
        let later = self.written.iter().filter(|(index, _)| *index > version);
        let mut pairs = later.flat_map(|(_, fact)| calls.iter().map(move |call| (call, fact)));
        pairs.any(|(call, fact)| call.overlaps(fact))
    }
}

fn letter(origin: &Origin) -> Option<Position> {
    match origin {
        Origin::Session { .. } | Origin::Sessions(_) => None,
        Origin::Agent { letter, .. } => *letter,
    }
}

fn turn(origin: &Origin) -> Option<Turn> {
    match *origin {
        Origin::Session { .. } | Origin::Sessions(_) => None,
        Origin::Agent { epoch, seq, from, to, .. } => Some(Turn { epoch, seq, from, to }),
    }
}

impl Call {
    /// Returns the argument that is the call's key: the first ground one of the first argument and the declared keys;
    /// if none is ground, the first that is not a variable.
    fn key(&self) -> Option<u32> {
        let arguments = || std::iter::once(1).chain(self.keys.iter().copied());
        let in_goal = |n: u32| argument(&self.goal, n);
        let is_ground = |n: &u32| in_goal(*n).is_some_and(Term::is_ground);
        let is_bound = |n: &u32| in_goal(*n).is_some_and(|arg| !matches!(arg, Term::Var(_)));
        arguments().find(is_ground).or_else(|| arguments().find(is_bound))
    }

    /// Whether a write of this fact may change the answers.
    fn overlaps(&self, fact: &Term) -> bool {
        if indicator(&self.goal) != indicator(fact) {
            return false;
        }
        let pair = self.key().and_then(|n| Some((argument(&self.goal, n)?, argument(fact, n)?)));
        let Some((asked, written)) = pair else { return true };
        match (asked.is_ground(), written.is_ground()) {
            _ if matches!(written, Term::Var(_)) => true,
            (true, true) => asked == written,
            _ => functor(asked).is_some() && functor(asked) == functor(written),
        }
    }
}

fn argument(term: &Term, n: u32) -> Option<&Term> {
    match term {
        Term::Compound(_, args) => args.get(n as usize - 1),
        _ => None,
    }
}

/// Returns the functor that an index finds a term by, if it is not atomic.
fn functor(term: &Term) -> Option<(&str, usize)> {
    match term {
        Term::Rational(_) => Some(("rdiv", 2)),
        other => other.functor(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reference::unifies;
    use crate::terms;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_call_overlaps_every_fact_that_it_unifies_with(
            (goal, fact) in (terms::goal(), terms::fact()),
            keys in prop::sample::subsequence(vec![2u32, 3], 0..=2),
        ) {
            let call = Call { goal, keys };
            prop_assert!(!unifies(&call.goal, &fact) || call.overlaps(&fact));
        }
    }
}
