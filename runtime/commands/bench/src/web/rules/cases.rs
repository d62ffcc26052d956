//! The facts of `synod bench rules`, its cases, and their right answers. These follow from how the facts are numbered.

use synod_term::Term;

/// The groups form a tree, in which group `n` is inside of group `(n - 1) / SUBGROUPS`.
const GROUPS: u64 = 10_000;
const SUBGROUPS: u64 = 4;
/// Group `n` is granted so many documents, from number `n * GRANTS` on.
const GRANTS: u64 = 8;
/// Each of them has joined one of the innermost groups. With the auditor's, the facts about groups are 100,000.
const USERS: u64 = 8848;
/// The user who belongs to the first so many groups, and has joined the innermost of these.
const AUDITOR: u64 = USERS;
const AUDITED_GROUPS: u64 = 1538;
/// A group that neither the auditor nor a follower belongs to.
const OTHER_GROUP: u64 = 9000;
/// The users who follow one permission.
const FOLLOWERS: u64 = 150;
/// The users who follow their rows, and the rows of each. All have row 0, and the others are their own.
const ROW_USERS: u64 = 1000;
const ROWS: u64 = 50;

/// What is checked of the answers of a call: their number, and the sum of all their outputs.
pub(super) type Digest = (u64, u64);

/// A call of a predicate of `rules.pl`.
pub(super) struct Call {
    pub(super) name: &'static str,
    /// The first argument, unless the call writes.
    pub(super) user: Option<String>,
    pub(super) inputs: Vec<(&'static str, u64)>,
    pub(super) outputs: &'static [&'static str],
    pub(super) right: Digest,
}

/// What is measured: steps, each of which is one request, after which the answers of all live goals are right again.
pub(super) struct Case {
    pub(super) name: &'static str,
    /// The steps for each of `--rounds`.
    pub(super) steps: u64,
    /// Returns the request of a step, and the live goals with their answers after it.
    pub(super) step: fn(u64) -> (Call, Vec<Call>),
}

pub(super) const CASES: [Case; 5] = [
    Case { name: "a permission check", steps: 100, step: |n| (check(n), Vec::new()) },
    Case { name: "12,304 answers counted again", steps: 1, step: |_| (audit(), Vec::new()) },
    Case {
        name: "the same live, an unrelated write",
        steps: 1,
        step: |n| (regrant(OTHER_GROUP, OTHER_GROUP + 1, n), vec![audit()]),
    },
    Case {
        name: "150 live goals, all affected",
        steps: 1,
        step: |n| {
            let followed = (0..FOLLOWERS).map(|user| may(user, 0, n % 2 == 1));
            (regrant(0, OTHER_GROUP, n), followed.collect())
        },
    },
    Case {
        name: "a row changes for 1,000 users",
        steps: 1,
        step: |n| {
            let edit = write("edit", vec![("row", 0), ("version", n + 1)]);
            (edit, (0..ROW_USERS).map(|user| rows(user, n + 1)).collect())
        },
    },
];

/// Returns all facts before the first step.
pub(super) fn facts() -> Vec<Term> {
    let pair = |name, first: u64, second: u64| {
        Term::structure(name, [Term::integer(first), Term::integer(second)])
    };
    let of_user = |name, user, second: u64| {
        Term::structure(name, [Term::atom(user_name(user)), Term::integer(second)])
    };
    let mut all: Vec<Term> = (1..GROUPS).map(|group| pair("inside", group, outer(group))).collect();
    all.extend((0..GROUPS * GRANTS).map(|document| pair("grant", document / GRANTS, document)));
    all.extend((0..USERS).map(|user| of_user("joined", user, group_of(user))));
    let innermost = outer(AUDITED_GROUPS - 1) + 1..AUDITED_GROUPS;
    all.extend(innermost.map(|group| of_user("joined", AUDITOR, group)));
    for user in 0..ROW_USERS {
        all.extend(own_rows(user).chain([0]).map(|row| of_user("shared", user, row)));
    }
    all.extend((0..ROW_USERS).flat_map(own_rows).chain([0]).map(|row| pair("row", row, 0)));
    all
}

fn user_name(user: u64) -> String {
    format!("u{user}")
}

fn outer(group: u64) -> u64 {
    (group - 1) / SUBGROUPS
}

fn group_of(user: u64) -> u64 {
    GROUPS - 1 - user
}

fn own_rows(user: u64) -> std::ops::Range<u64> {
    user * ROWS + 1..(user + 1) * ROWS
}

/// Asks for another user each time, for a document of a group two levels up, or of the neighbour of that group.
fn check(n: u64) -> Call {
    // A prime, so that all users have their turn.
    let user = n * 7919 % USERS;
    let is_allowed = n.is_multiple_of(2);
    may(user, (outer(outer(group_of(user))) + u64::from(!is_allowed)) * GRANTS, is_allowed)
}

fn may(user: u64, document: u64, is_allowed: bool) -> Call {
    let inputs = vec![("document", document)];
    Call { inputs, ..read("may", user, &[], (u64::from(is_allowed), 0)) }
}

fn audit() -> Call {
    read("documents", AUDITOR, &["count"], (1, AUDITED_GROUPS * GRANTS))
}

fn rows(user: u64, version: u64) -> Call {
    read("rows", user, &["row", "version"], (ROWS, own_rows(user).sum::<u64>() + version))
}

/// Moves the first document of a group to another group at even steps, and back at odd ones.
fn regrant(owner: u64, other: u64, n: u64) -> Call {
    let (from, to) = if n.is_multiple_of(2) { (owner, other) } else { (other, owner) };
    write("regrant", vec![("document", owner * GRANTS), ("from", from), ("to", to)])
}

fn read(name: &'static str, user: u64, outputs: &'static [&'static str], right: Digest) -> Call {
    Call { name, user: Some(user_name(user)), inputs: Vec::new(), outputs, right }
}

fn write(name: &'static str, inputs: Vec<(&'static str, u64)>) -> Call {
    Call { name, user: None, inputs, outputs: &[], right: (1, 0) }
}
