//! Programs and events that a seed determines.

use synod_sim::rng::Rng;

/// The number of kinds of events. Each program handles each kind in its own way.
pub(crate) const KINDS: u64 = 8;
/// The kind whose handlers write [`ROWS`] facts.
const MANY_ROWS: u64 = 0;
/// How many facts a handler writes that writes many. One such handler is far below the limit of a transaction, and a
/// batch of them far above.
const ROWS: u64 = 24;
/// The number of programs.
const PROGRAMS: usize = 3;

/// How the handler of an event ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// It succeeds.
    Well,
    /// It fails or throws, and nothing of it remains.
    Undone,
    /// It kills its engine or exceeds a limit by itself, and the event becomes a dead letter.
    Letter,
}

/// What a handler does before it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Records the event's position and its number among the handled ones.
    Note,
    /// Writes [`ROWS`] facts.
    Rows,
    /// Removes all that [`Self::Rows`] has written.
    Sweep,
    /// Reads facts that each event of any agent changes.
    Read,
    /// Changes a fact that all agents change.
    Share,
    /// Broadcasts another event.
    Broadcast,
    /// Sends a message to the next agent.
    Send,
    /// Prints a line.
    Print,
}

/// How a program handles one kind of event.
#[derive(Clone, Debug)]
pub(crate) struct Handler {
    pub(crate) steps: Vec<Step>,
    pub(crate) end: End,
    /// The goal that ends it.
    last: &'static str,
}

/// A program, and the nodes that run it.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) nodes: Vec<usize>,
    pub(crate) text: String,
    pub(crate) handlers: Vec<Handler>,
    is_each: bool,
}

/// The programs for a seed.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) programs: Vec<Program>,
}

const ENDS: &[(End, &str)] = &[
    (End::Undone, "fail"),
    (End::Undone, "throw(enough)"),
    (End::Undone, "atom_length(_, _)"),
    (End::Letter, "halt(3)"),
    // More than a transaction may write.
    (End::Letter, "text(100000, T), ( between(1, 40, M), assertz(heap(M, T)), false ; true )"),
];

/// An agent's name.
const ME: &str = "me(A) :- self(A).\n\n";
/// The name of an agent's instance on a node.
const ME_OF_EACH: &str = "me(A) :-
    self(Name), this_node(Node),
    atom_chars(Name, Ns), atom_chars(Node, Hs), append(Ns, ['@'|Hs], Cs), atom_chars(A, Cs).

";

const HEAD: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated([count/2, done/4, rows/3, got/4, shared/2, heap/2]).

note(I, N) :-
    me(A),
    ( retract(count(A, C0)) -> true ; C0 = 0 ),
    C is C0 + 1,
    assertz(count(A, C)),
    assertz(done(A, C, I, N)).
rows(M, I) :- me(A), text(5000, T), ( between(1, M, _), assertz(rows(A, I, T)), false ; true ).
sweep :- me(A), retractall(rows(A, _, _)).
read :- findall(C, count(_, C), Cs), sum_list(Cs, S), S >= 0.
share :-
    me(A),
    ( retract(shared(all, S0)) -> true ; S0 = 0 ), S is S0 + 1, assertz(shared(all, S)),
    ( retract(shared(A, T0)) -> true ; T0 = 0 ), T is T0 + 1, assertz(shared(A, T)).
text(N, T) :- length(L, N), all_x(L), atom_chars(T, L).
all_x([]).
all_x([x|Xs]) :- all_x(Xs).

on(event(I-N, _, child(_, _, _))) :- note(I, N).
on(sent(_, m(From, I, N))) :- me(A), assertz(got(A, From, I, N)).
";

impl Plan {
    /// Returns the programs for a seed and a number of nodes.
    pub(crate) fn new(seed: u64, nodes: usize) -> Self {
        let mut random = Rng::new(seed);
        let program = |number| Program::new(number, nodes, &mut random);
        Self { programs: (0..PROGRAMS).map(program).collect() }
    }

    /// Returns a random kind of event. The kinds whose handlers do not succeed are rare.
    pub(crate) fn kind(random: &mut Rng) -> u64 {
        let seldom = random.below(12) == 0;
        if seldom { KINDS - 1 - random.below(2) } else { random.below(KINDS - 2) }
    }
}

impl Program {
    fn new(number: usize, nodes: usize, random: &mut Rng) -> Self {
        let first = random.below(nodes as u64) as usize;
        // The first agent has no standby.
        let count = if number == 0 { 1 } else { 1 + random.below(nodes as u64) as usize };
        let handlers: Vec<Handler> = (0..KINDS).map(|kind| Handler::new(kind, random)).collect();
        let is_each = random.below(4) == 0;
        let mut text = String::new();
        if is_each {
            text += ":- use_module(library(synod)).\n:- agent(each).";
        }
        text += HEAD;
        text += if is_each { ME_OF_EACH } else { ME };
        let next = format!("a{}", (number + 1) % PROGRAMS);
        for (kind, handler) in handlers.iter().enumerate() {
            text += &format!("on(event(I-N, _, e({kind}, _))) :- {}.\n", handler.text(&next));
        }
        let nodes = (0..count).map(|n| (first + n) % nodes).collect();
        Self { name: format!("a{number}"), nodes, text, handlers, is_each }
    }

    /// Returns the names of the agents that run it.
    pub(crate) fn agents(&self, node: impl Fn(usize) -> String) -> Vec<String> {
        match self.is_each {
            true => self.nodes.iter().map(|n| format!("{}@{}", self.name, node(*n))).collect(),
            false => vec![self.name.clone()],
        }
    }
}

impl Handler {
    fn new(kind: u64, random: &mut Rng) -> Self {
        const STEPS: &[Step] =
            &[Step::Sweep, Step::Read, Step::Share, Step::Broadcast, Step::Send, Step::Print];
        let count = 1 + random.below(3);
        let mut steps: Vec<Step> = Vec::new();
        for _ in 0..count {
            let step = STEPS[random.below(STEPS.len() as u64) as usize];
            if !steps.contains(&step) {
                steps.push(step);
            }
        }
        if kind == MANY_ROWS {
            steps.push(Step::Rows);
        }
        steps.insert(random.below(steps.len() as u64 + 1) as usize, Step::Note);
        let odd = ENDS[random.below(ENDS.len() as u64) as usize];
        let (end, last) = if kind >= KINDS - 2 { odd } else { (End::Well, "true") };
        Self { steps, end, last }
    }

    fn text(&self, next: &str) -> String {
        let step = |step: &Step| match step {
            Step::Note => "note(I, N)".to_owned(),
            Step::Rows => format!("rows({ROWS}, I)"),
            Step::Sweep => "sweep".to_owned(),
            Step::Read => "read".to_owned(),
            Step::Share => "share".to_owned(),
            Step::Broadcast => "me(A), broadcast(child(A, I, N))".to_owned(),
            Step::Send => format!("me(Me), send({next}, m(Me, I, N))"),
            Step::Print => "write(handled(I, N)), nl".to_owned(),
        };
        let mut goals: Vec<String> = self.steps.iter().map(step).collect();
        goals.push(self.last.to_owned());
        goals.join(", ")
    }

    /// Whether the step takes effect.
    pub(crate) fn does(&self, step: Step) -> bool {
        self.end == End::Well && self.steps.contains(&step)
    }

    /// How many facts of `rows/3` it writes.
    pub(crate) fn rows(&self) -> usize {
        if self.does(Step::Rows) { ROWS as usize } else { 0 }
    }
}
