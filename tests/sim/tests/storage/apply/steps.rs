//! Random steps for the property test of a space's state.

use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::BTreeSet;
use synod_core::command::{Admit, Claim, Command, Configure, Declaration, IssueTicket, Mode};
use synod_core::kb::{End, Indicator, Position};
use synod_sim::reference::indicator;
use synod_sim::terms;
use synod_term::Term;

/// A step of the test.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Runs a goal on an engine's replica, and makes a proposal of it.
    Run { engine: usize, who: Who, script: Script },
    /// Makes a proposal of another command.
    Other(Other),
    /// Applies one of the pending proposals (modulo their number) at this time.
    Submit(usize, u64),
    /// Applies one again that was applied before.
    Again(usize, u64),
    /// Applies bytes that are hardly ever a command.
    Junk(Vec<u8>),
    /// Lets an engine follow some of the applied commands.
    Follow(usize, Index),
    /// Begins a snapshot of a replica.
    BeginSnapshot(usize),
    /// Takes this many items of the snapshot.
    TakeSnapshot(usize),
}

/// What a goal does.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub(crate) acts: Vec<Act>,
    /// Whether it claims to have read a version that does not exist yet.
    pub(crate) is_early: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Act {
    Ask(Term),
    TakeFirst(Term),
    Assert(End, Term),
    Emit(Term),
}

impl Act {
    pub(crate) fn predicate(&self) -> Option<Indicator> {
        match self {
            Self::Ask(term) | Self::TakeFirst(term) | Self::Assert(_, term) => {
                Some(indicator(term))
            }
            Self::Emit(_) => None,
        }
    }
}

/// The origin of a transaction.
#[derive(Clone, Debug)]
pub(crate) enum Who {
    Session {
        which: Index,
        skip: u64,
        behind: u64,
    },
    /// Several clients, whose transactions are one.
    Sessions(Vec<(Index, u64)>),
    Agent {
        name: String,
        turn: Turn,
        /// Which dead letter it handles, and whether it names one that never existed.
        letter: Option<(Index, bool)>,
    },
}

/// How an agent's command differs from a correct one.
#[derive(Clone, Debug)]
pub(crate) struct Turn {
    pub(crate) is_old: bool,
    pub(crate) back: u64,
    pub(crate) skip: u64,
    pub(crate) is_elsewhere: bool,
    pub(crate) forward: (u64, u32),
}

/// A command other than a transaction.
#[derive(Clone, Debug)]
pub(crate) enum Other {
    Command(Command),
    /// A module's name and text, and whether its sender missed the last version.
    Publish(String, String, bool),
    /// A claim, and whether its sender missed the current epoch.
    Claim(Claim, bool),
    Letter {
        agent: String,
        turn: Turn,
        event: Term,
    },
    Release(String),
    /// Drops an agent's letters, except for this many of the first.
    DropLetters(String, u8),
    /// How many generations ahead, and the member that goes on.
    Recover(u64, u64),
    Checkpoint(Agreed),
}

/// A checkpoint.
#[derive(Clone, Debug)]
pub(crate) struct Agreed {
    /// Which of the existing marks it holds.
    pub(crate) which: Index,
    /// Whether its digest is wrong.
    pub(crate) is_wrong: bool,
    /// Whether it names another generation than the space's.
    pub(crate) is_old: bool,
    /// Voters who have not signed it.
    pub(crate) silent: BTreeSet<u64>,
    /// Another signer, voter or not.
    pub(crate) other: Option<u64>,
    /// Whether one signature is by another key.
    pub(crate) is_forged: bool,
}

/// Returns steps that make a session, an agent and a founder, so that most later commands can commit.
pub(crate) fn beginning() -> Vec<Step> {
    let open = Command::OpenSession { label: "a client".to_owned(), nonce: [0; 16] };
    let claim = Claim {
        layout: Default::default(),
        agent: "a".to_owned(),
        node: "x".to_owned(),
        program: [0; 32],
        mode: Mode::One,
        after: 0,
        declared: Vec::new(),
    };
    let (peer, node) = (vec![0].into(), "node 0".to_owned());
    let admit = Command::Admit(Admit { peer, node, nonce: [0; 16], ticket: None, after: 0 });
    let mut steps = vec![
        Step::Other(Other::Command(open)),
        Step::Other(Other::Claim(claim, false)),
        Step::Other(Other::Command(admit)),
    ];
    steps.extend([Step::Submit(0, 1000), Step::Submit(0, 1000), Step::Submit(0, 1000)]);
    steps
}

pub(crate) fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..3usize, who(), script())
            .prop_map(|(engine, who, script)| Step::Run { engine, who, script }),
        2 => other().prop_map(Step::Other),
        14 => (0..64usize, time()).prop_map(|(which, time)| Step::Submit(which, time)),
        3 => (0..64usize, time()).prop_map(|(which, time)| Step::Again(which, time)),
        1 => prop::collection::vec(any::<u8>(), 0..12).prop_map(Step::Junk),
        5 => (0..3usize, any::<Index>()).prop_map(|(engine, far)| Step::Follow(engine, far)),
        1 => (0..3usize).prop_map(Step::BeginSnapshot),
        4 => (1..5usize).prop_map(Step::TakeSnapshot),
    ]
}

/// The time on a leader's clock. Clocks need not agree.
fn time() -> impl Strategy<Value = u64> {
    1000u64..2000
}

fn script() -> impl Strategy<Value = Script> {
    let end = prop_oneof![1 => Just(End::First), 2 => Just(End::Last)];
    let act = prop_oneof![
        3 => terms::goal().prop_map(Act::Ask),
        3 => terms::goal().prop_map(Act::TakeFirst),
        5 => (end, terms::fact()).prop_map(|(end, fact)| Act::Assert(end, fact)),
        1 => terms::argument().prop_map(Act::Emit),
    ];
    (prop::collection::vec(act, 0..6), prop::bool::weighted(0.01))
        .prop_map(|(acts, is_early)| Script { acts, is_early })
}

fn who() -> impl Strategy<Value = Who> {
    let mostly =
        |usual: u64, range: std::ops::Range<u64>| prop_oneof![8 => Just(usual), 1 => range];
    prop_oneof![
        3 => (any::<Index>(), mostly(0, 0..9000), mostly(1, 0..5000))
            .prop_map(|(which, skip, behind)| Who::Session { which, skip, behind }),
        2 => prop::collection::vec((any::<Index>(), 0..2u64), 2..4).prop_map(Who::Sessions),
        2 => (agent(), turn(), letter())
            .prop_map(|(name, turn, letter)| Who::Agent { name, turn, letter }),
    ]
}

fn letter() -> impl Strategy<Value = Option<(Index, bool)>> {
    prop_oneof![3 => Just(None), 1 => (any::<Index>(), prop::bool::weighted(0.1)).prop_map(Some)]
}

fn turn() -> impl Strategy<Value = Turn> {
    let rarely = || prop::bool::weighted(0.05);
    let forward = prop_oneof![2 => Just((0, 0)), 2 => (0..4u64, 0..3u32)];
    (rarely(), rarely(), rarely(), rarely(), forward).prop_map(
        |(is_old, back, skip, is_elsewhere, forward)| Turn {
            is_old,
            back: u64::from(back),
            skip: u64::from(skip),
            is_elsewhere,
            forward,
        },
    )
}

fn agent() -> impl Strategy<Value = String> {
    prop_oneof![3 => Just("a".to_owned()), 1 => Just("b".to_owned())]
}

fn other() -> impl Strategy<Value = Other> {
    let open =
        (0..2u8).prop_map(|n| Command::OpenSession { label: "b".to_owned(), nonce: [n; 16] });
    let publish = (0..3u8, any::<bool>()).prop_map(|(n, is_late)| {
        Other::Publish(format!("m{}", n / 2), format!("p({n})."), is_late)
    });
    prop_oneof![
        2 => open.prop_map(Other::Command),
        1 => publish,
        4 => (claim(), any::<bool>()).prop_map(|(claim, is_late)| Other::Claim(claim, is_late)),
        3 => (agent(), turn(), terms::argument())
            .prop_map(|(agent, turn, event)| Other::Letter { agent, turn, event }),
        1 => agent().prop_map(Other::Release),
        1 => (agent(), 0..2u8).prop_map(|(agent, keep)| Other::DropLetters(agent, keep)),
        1 => agent().prop_map(|agent| {
            let positions = vec![Position { index: 3, n: 0 }];
            Other::Command(Command::DropLetters { agent, positions })
        }),
        6 => membership(),
        4 => agreed().prop_map(Other::Checkpoint),
    ]
}

fn agreed() -> impl Strategy<Value = Agreed> {
    let rarely = || prop::bool::weighted(0.1);
    let silent = prop::collection::btree_set(1..6u64, 0..2);
    let other = prop::option::weighted(0.1, 1..6u64);
    (any::<Index>(), prop::bool::weighted(0.3), rarely(), silent, other, rarely()).prop_map(
        |(which, is_wrong, is_old, silent, other, is_forged)| Agreed {
            which,
            is_wrong,
            is_old,
            silent,
            other,
            is_forged,
        },
    )
}

/// Changes of the membership, with few nodes, names, tickets and ids, so that they often collide.
fn membership() -> impl Strategy<Value = Other> {
    let hash = || (0..2u8).prop_map(|n| [n; 32]);
    let ids = || prop::collection::btree_set(1..6u64, 0..3);
    let after = || prop_oneof![2 => Just(0), 1 => 0..60u64];
    let admit = (0..3u8, 0..6u8, 0..6u8, prop::option::weighted(0.9, hash()), after()).prop_map(
        |(peer, name, nonce, ticket, after)| {
            // Mostly its own name.
            let node = format!("node {}", if name < 3 { name } else { peer });
            let (peer, nonce) = (vec![peer].into(), [nonce; 16]);
            Command::Admit(Admit { peer, node, nonce, ticket, after })
        },
    );
    let issue = (hash(), 1200..2500u64, 0..4u32).prop_map(|(hash, until, uses)| {
        Command::IssueTicket(IssueTicket { hash, until, uses, is_restricted: false })
    });
    let after = prop_oneof![Just(u64::MAX), 0..60u64];
    let revoke = (prop::collection::vec(hash(), 0..2), after)
        .prop_map(|(hashes, after)| Command::RevokeTickets { hashes, after });
    let removed = || prop::collection::btree_set(1..6u64, 0..2);
    let configure = (ids(), ids(), removed()).prop_map(|(voters, learners, removed)| {
        Command::Configure(Configure { voters, learners, removed, by: None })
    });
    prop_oneof![
        6 => admit.prop_map(Other::Command),
        4 => issue.prop_map(Other::Command),
        1 => revoke.prop_map(Other::Command),
        2 => configure.prop_map(Other::Command),
        1 => (0..3u64, 1..6u64).prop_map(|(ahead, voter)| Other::Recover(ahead, voter)),
    ]
}

fn claim() -> impl Strategy<Value = Claim> {
    let declared = prop::collection::vec(
        (prop::sample::select(terms::PREDICATES), prop::collection::vec(1..4u32, 0..3)),
        0..3,
    );
    (agent(), 0..2u8, any::<bool>(), declared).prop_map(|(agent, n, is_each, declared)| Claim {
        layout: Default::default(),
        agent,
        node: format!("node {n}"),
        program: [n; 32],
        mode: if is_each { Mode::Each } else { Mode::One },
        after: 0,
        declared: declared
            .into_iter()
            .map(|((name, arity), keys)| Declaration {
                predicate: Indicator::new(name, arity as u32),
                keys,
            })
            .collect(),
    })
}
