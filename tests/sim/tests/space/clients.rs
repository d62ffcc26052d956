//! Simulated clients: their sessions, transactions and reads. A client that does not know the outcome of a command
//! sends the same bytes again, to any node.

use super::shell::Completion;
use super::world::{Event, LAST, Scenario, World};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::apply::{Outcome, Refusal, State};
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_core::kb::key::Keyer;
use synod_core::kb::{End, Indicator};
use synod_core::member::Input;
use synod_sim::linear::{Action, Operation};
use synod_term::Term;

pub(crate) const REGISTERS: i64 = 3;
pub(crate) const ACCOUNTS: i64 = 5;
const ELEMENTS: u64 = 8;
/// How often a client sends one command at most.
const MAX_TRIES: u32 = 12;
/// The timeout of a read in microseconds, as in the node.
const READ_TIMEOUT: u64 = 5_000_000;

/// A client, which does one operation at a time.
#[derive(Default)]
pub(crate) struct Client {
    session: Option<u64>,
    seq: u64,
    acked: u64,
    /// The last unique value that it has used, for a register or an item of the list.
    last_value: i64,
    pending: Option<Pending>,
    /// Whether it has written something long after the last fault.
    pub(crate) is_done: bool,
}

/// An operation in progress.
struct Pending {
    kind: Kind,
    bytes: Bytes,
    invoked: u64,
    tries: u32,
    /// Requests that have not completed.
    open: BTreeSet<u64>,
    /// Whether all completed requests are certain not to have got into the log.
    is_certain: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Kind {
    Open,
    Read(i64),
    Swap {
        register: i64,
        old: i64,
        new: i64,
    },
    Append(i64),
    /// A transfer, a change of the set, or the creation of the first facts.
    Other,
}

/// The sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    Client(usize),
    Agent,
    /// A node that joins.
    Join(u64),
    /// A read that has to see this index.
    Probe(u64),
    /// No one waits for the result.
    Nobody,
    /// A client of a node that has not learned of a recovery.
    OldGeneration,
}

/// Returns all facts of a state: their names and arguments.
pub(crate) fn decode(state: &State) -> Vec<(Box<str>, Vec<i64>)> {
    let predicates = state.kb().predicates().map(|(_, predicate)| predicate);
    let facts = predicates.flat_map(|predicate| predicate.facts_after(None));
    facts.filter_map(|(_, fact)| arguments(&fact.bytes)).collect()
}

pub(crate) fn arguments(fact: &Bytes) -> Option<(Box<str>, Vec<i64>)> {
    let Ok(Term::Compound(name, args)) = Term::decode(fact) else { return None };
    let integer = |term: &Term| if let Term::Integer(n) = term { Some(*n) } else { None };
    Some((name, args.iter().map(integer).collect::<Option<_>>()?))
}

pub(crate) fn fact(name: &str, args: &[i64]) -> Bytes {
    let args = args.iter().map(|&n| Term::Integer(n)).collect();
    Term::compound(name, args).expect("it has arguments").encode().expect("it is short").into()
}

pub(crate) fn assert(name: &str, args: &[i64]) -> Op {
    Op::Assert { end: End::Last, fact: fact(name, args) }
}

/// The reads and writes of a goal.
#[derive(Default)]
struct Draft {
    reads: BTreeSet<u64>,
    ops: Vec<Op>,
}

impl Draft {
    /// Reads the facts with this first argument. Returns their clause orders and arguments.
    fn read(&mut self, state: &State, name: &str, arity: u32, first: i64) -> Vec<(i64, Vec<i64>)> {
        let indicator = Indicator::new(name, arity);
        let argument = Term::Integer(first).encode().expect("it is short");
        self.reads.extend(Keyer::new(&indicator, 1).read(&argument).iter().map(|key| key.0));
        let facts = state.kb().predicate(&indicator).into_iter().flat_map(|p| p.facts_after(None));
        let all = facts.filter_map(|(order, fact)| Some((order, arguments(&fact.bytes)?.1)));
        all.filter(|(_, args)| args.first() == Some(&first)).collect()
    }

    fn retract(&mut self, name: &str, arity: u32, order: i64) {
        self.ops.push(Op::Retract { predicate: Indicator::new(name, arity), order });
    }
}

impl World {
    /// Lets a client take its next step.
    pub(crate) fn step_client(&mut self, c: usize) {
        let pause = 1 + self.rng.below(if self.is_calm() { 200_000 } else { 60_000 });
        self.plan(pause, Event::Client(c));
        let is_corrupted = self.scenario == Scenario::Corruption;
        match &self.clients[c].pending {
            // Wrong states are detected only while there are writes.
            None if is_corrupted && self.is_calm() && self.now < LAST => self.begin(c),
            None if self.is_calm() && (self.now < LAST || self.clients[c].is_done) => {}
            None => self.begin(c),
            // Sometimes it does not wait for the result.
            Some(pending) if pending.open.is_empty() || self.rng.one_in(60) => self.send_again(c),
            Some(_) => {}
        }
    }

    /// Ends all operations and sessions after a recovery, since the sessions may not exist any more.
    pub(crate) fn reset_clients(&mut self) {
        for c in 0..self.clients.len() {
            self.abandon(c);
            let Client { last_value, is_done, .. } = self.clients[c];
            self.clients[c] = Client { last_value, is_done, ..Client::default() };
        }
    }

    fn begin(&mut self, c: usize) {
        let Some(m) = self.some_running() else { return };
        let client = &mut self.clients[c];
        if client.session.is_none() {
            let mut nonce = [0; 16];
            nonce[0] = c as u8;
            // It differs from that of an earlier session whose opening was reported as not in the log.
            nonce[8..].copy_from_slice(&self.now.as_micros().to_le_bytes());
            let bytes = Command::OpenSession { label: format!("client {c}"), nonce }.encode();
            return self.start(c, m, Kind::Open, bytes);
        }
        client.seq += 1;
        if self.rng.one_in(4) {
            self.clients[c].seq -= 1;
            let register = self.rng.below(REGISTERS as u64) as i64;
            return self.start(c, m, Kind::Read(register), Bytes::new());
        }
        self.transact(c, m);
    }

    /// Runs a goal on a node's state and proposes its writes with the client's current number.
    fn transact(&mut self, c: usize, m: u64) {
        let Some(run) = &self.machines[&m].run else { return };
        let (state, client) = (run.state(), &mut self.clients[c]);
        let mut draft = Draft::default();
        client.last_value += 1;
        let value = client.last_value;
        let mut kind = Kind::Other;
        if c == 0 && client.seq == 1 && draft.read(state, "account", 2, 0).is_empty() {
            let each = super::check::TOTAL_BALANCE / ACCOUNTS;
            draft.ops.extend((0..ACCOUNTS).map(|n| assert("account", &[n, each])));
            draft.ops.extend((0..REGISTERS).map(|n| assert("register", &[n, 0])));
        } else {
            match self.rng.below(10) {
                0..4 => {
                    let register = self.rng.below(REGISTERS as u64) as i64;
                    let known = draft.read(state, "register", 2, register);
                    if let [(order, args)] = &known[..] {
                        let new = c as i64 * 1_000_000 + value;
                        draft.retract("register", 2, *order);
                        draft.ops.push(assert("register", &[register, new]));
                        kind = Kind::Swap { register, old: args[1], new };
                    }
                }
                4..6 => {
                    let from = self.rng.below(ACCOUNTS as u64) as i64;
                    let to = (from + 1 + self.rng.below(ACCOUNTS as u64 - 1) as i64) % ACCOUNTS;
                    let amount = self.rng.below(60) as i64;
                    let known: Vec<_> = [from, to]
                        .into_iter()
                        .flat_map(|account| draft.read(state, "account", 2, account))
                        .collect();
                    if let [(one, left), (other, right)] = &known[..]
                        && left[1] >= amount
                    {
                        draft.retract("account", 2, *one);
                        draft.retract("account", 2, *other);
                        draft.ops.push(assert("account", &[from, left[1] - amount]));
                        draft.ops.push(assert("account", &[to, right[1] + amount]));
                    }
                }
                6..8 => {
                    let element = self.rng.below(ELEMENTS) as i64;
                    match &draft.read(state, "element", 1, element)[..] {
                        [] => draft.ops.push(assert("element", &[element])),
                        [(order, _), ..] => draft.retract("element", 1, *order),
                    }
                }
                _ => {}
            }
            if draft.ops.is_empty() {
                draft.ops.push(assert("item", &[c as i64, value]));
                kind = Kind::Append(value);
            }
        }
        // The event makes the bytes of each command unique.
        draft.ops.push(Op::Emit { event: fact("made", &[c as i64, value]) });
        let (id, seq, acked) = (client.session.unwrap_or(0), client.seq, client.acked);
        let origin = Origin::Session { id, seq, acked };
        let reads = draft.reads.into_iter().collect();
        let version = state.index();
        let transaction = Transaction::new(origin, version, reads, draft.ops);
        let bytes = Command::Transact(transaction).encode();
        self.start(c, m, kind, bytes);
    }

    fn start(&mut self, c: usize, m: u64, kind: Kind, bytes: Bytes) {
        let invoked = self.now.as_micros();
        let (open, tries, is_certain) = (BTreeSet::new(), 0, true);
        self.clients[c].pending = Some(Pending { kind, bytes, invoked, tries, open, is_certain });
        self.send(c, m);
    }

    fn send(&mut self, c: usize, m: u64) {
        let request = self.request(m, Requester::Client(c));
        let Some(pending) = &mut self.clients[c].pending else { return };
        pending.tries += 1;
        pending.open.insert(request);
        let (kind, bytes) = (pending.kind.clone(), pending.bytes.clone());
        self.note(|| format!("client {c} asks node {m} for {kind:?} as {request}"));
        match kind {
            Kind::Read(_) => self.step(m, |run| run.read(request)),
            _ => self.propose(m, bytes, request),
        }
    }

    /// Proposes a command at a node, which refuses it if its disk is full or its state is wrong.
    pub(crate) fn propose(&mut self, m: u64, bytes: Bytes, request: u64) {
        let is_full = self.machines[&m].run.as_ref().is_some_and(|run| run.shell.is_full);
        if self.machines[&m].run.as_ref().is_some_and(|run| run.applier.is_wrong()) {
            return self.complete(request, Completion::NotProposed("rebuilding"));
        }
        if is_full {
            return self.complete(request, Completion::NotProposed("disk full"));
        }
        self.step(m, |run| run.shell.inputs.push_back(Input::Propose(bytes, request)));
    }

    fn send_again(&mut self, c: usize) {
        let Some(pending) = &self.clients[c].pending else { return };
        if matches!(pending.kind, Kind::Read(_)) {
            // A removed node may know of an index that it never reaches.
            if self.now.as_micros() - pending.invoked > READ_TIMEOUT {
                self.clients[c].pending = None;
                self.checker.count("read timeouts", 1);
            }
            return;
        }
        let has_tried_enough = pending.tries >= MAX_TRIES && pending.kind != Kind::Open;
        if has_tried_enough && !self.is_calm() && pending.open.is_empty() {
            return self.abandon(c);
        }
        if let Some(m) = self.some_running() {
            self.checker.count("sent again", 1);
            self.send(c, m);
        }
    }

    /// Ends a client's operation with an unknown outcome.
    fn abandon(&mut self, c: usize) {
        let Some(pending) = self.clients[c].pending.take() else { return };
        self.checker.count("abandoned", 1);
        if let Kind::Swap { register, old, new } = pending.kind {
            let action = Action::Swap(old, new);
            let operation = Operation { invoked: pending.invoked, returned: None, action };
            self.checker.histories.entry(register).or_default().push(operation);
        }
    }

    /// Handles the completion of a client's request.
    pub(crate) fn complete_client(&mut self, c: usize, m: u64, request: u64, end: &Completion) {
        if let (Completion::Applied(outcome), Some(run)) = (end, &self.machines[&m].run) {
            self.checker.branch(run.generation()).check_outcome(outcome);
        }
        let now = self.now.as_micros();
        let client = &mut self.clients[c];
        let Some(pending) = client.pending.as_mut() else { return };
        if !pending.open.remove(&request) {
            return;
        }
        match end {
            Completion::Unknown => {
                pending.is_certain = false;
                self.checker.count("unknowns", 1);
                if let Kind::Read(_) = pending.kind {
                    client.pending = None;
                }
            }
            Completion::NotProposed(why) => {
                let is_over = pending.is_certain && pending.open.is_empty();
                let pending = client.pending.take_if(|it| is_over || it.bytes.is_empty());
                self.checker.count(why, 1);
                if let Some(pending) = pending.filter(|it| !it.bytes.is_empty()) {
                    self.checker.reported_not_logged(&pending.bytes);
                    self.not_appended(c, &pending);
                    if pending.kind != Kind::Open {
                        // The number is still unused.
                        self.clients[c].seq -= 1;
                    }
                }
            }
            Completion::Readable(_) => {
                let (Kind::Read(register), invoked) = (&pending.kind, pending.invoked) else {
                    return;
                };
                let register = *register;
                client.pending = None;
                let Some(run) = &self.machines[&m].run else { return };
                let mut draft = Draft::default();
                let known = draft.read(run.state(), "register", 2, register);
                // There are no registers before the first transaction.
                let seen = known.first().map_or(0, |(_, args)| args[1]);
                let action = Action::Read(seen);
                let operation = Operation { invoked, returned: Some(now), action };
                self.checker.histories.entry(register).or_default().push(operation);
                self.checker.count("reads", 1);
            }
            Completion::Applied(outcome) => self.applied(c, m, outcome),
        }
    }

    fn applied(&mut self, c: usize, m: u64, outcome: &Outcome) {
        let now = self.now.as_micros();
        let client = &mut self.clients[c];
        let Some(pending) = client.pending.take() else { return };
        match (outcome, &pending.kind) {
            (Outcome::Committed(id), Kind::Open) => client.session = Some(*id),
            (Outcome::Committed(_), kind) => {
                client.acked = client.seq;
                client.is_done = now >= LAST.as_micros();
                self.checker.count("committed", 1);
                if let Kind::Swap { register, old, new } = *kind {
                    let (invoked, returned) = (pending.invoked, Some(now));
                    let operation = Operation { invoked, returned, action: Action::Swap(old, new) };
                    self.checker.histories.entry(register).or_default().push(operation);
                } else if let Kind::Append(value) = kind {
                    self.checker.appended.insert((c as i64, *value));
                }
            }
            (Outcome::Refused(_, Refusal::Conflict(_) | Refusal::TooOld), _) => {
                self.not_appended(c, &pending);
                if let Kind::Swap { register, old, new } = pending.kind {
                    let (invoked, action) = (pending.invoked, Action::Swap(old, new));
                    let operation = Operation { invoked, returned: None, action };
                    self.checker.refused.push((register, operation));
                }
                // The goal runs again with the same number.
                self.transact(c, m);
            }
            (Outcome::Refused(_, why), kind) => {
                assert_eq!(*why, Refusal::Malformed, "client {c}: {kind:?} is refused");
            }
        }
    }

    fn not_appended(&mut self, c: usize, pending: &Pending) {
        if let Kind::Append(value) = pending.kind {
            self.checker.not_appended.insert((c as i64, value));
        }
    }
}
