//! Tests of agents that handle their history again, and take the place of those before.

use super::*;
use crate::agenda::{Entry, Held, ONCE, SCHEDULES, Trade};
use crate::command::{Exchange, Rewind};
use crate::level::Level;
use crate::migration::{Migration, applied};
use crate::registry::{self, Registry};

const AGENTS: [&str; 2] = ["a", "b"];

fn q2() -> Indicator {
    Indicator::new("new:p", 2)
}

fn q(key: i64, value: i64) -> Bytes {
    encoded(&Term::structure("new:p", [key.into(), value.into()]))
}

fn claim(name: &str, after: u64) -> Command {
    let declaration = |predicate| Declaration { predicate, keys: vec![2] };
    Command::Claim(Claim {
        layout: Default::default(),
        agent: name.to_owned(),
        node: "n".to_owned(),
        program: [name.as_bytes()[0]; 32],
        mode: Mode::One,
        after,
        declared: vec![declaration(if name == "a" { p2() } else { q2() })],
    })
}

fn exchange(state: &State) -> Command {
    let [agent, with] = AGENTS.map(|name| (name.to_owned(), state.agents()[name].epoch));
    Command::Exchange(Exchange { agent, with, predicates: vec![(p2(), q2())], checked: None })
}

fn rewind(epoch: u64, seq: u64, from: Position, to: Position) -> Command {
    Command::Rewind(Rewind { agent: "a".to_owned(), epoch, seq, from, to })
}

/// A space with two agents and facts of both.
fn with_facts() -> Space {
    let mut space = Space::new();
    AGENTS.iter().for_each(|name| space.expect(&claim(name, 0)));
    space.write((0..50).map(|n| assert(p(n, n))).collect());
    space.write((100..130).map(|n| assert(q(n, n))).collect());
    space
}

fn keys(state: &State, predicate: &Indicator) -> Vec<String> {
    let facts = state.kb().predicate(predicate).unwrap().facts_after(None);
    facts.map(|(_, fact)| Term::decode(&fact.bytes).unwrap().to_string()).collect()
}

#[test]
fn a_cursor_goes_back_once_and_never_ahead() {
    let mut space = Space::new();
    space.expect(&claim("a", 0));
    let epoch = space.state.index();
    let (now, start) = (position(epoch, 0), position(1, 0));
    let back = rewind(epoch, 1, now, start);
    space.expect(&back);
    assert_eq!(space.state.agents()["a"].cursor, start);
    let again = space.apply(&back);
    assert_eq!(again, Outcome::Committed(epoch + 1), "a copy");
    space.refuses(&rewind(epoch, 2, now, start), Refusal::StaleCursor);
    space.refuses(&rewind(epoch, 3, start, now), Refusal::Malformed);
    space.refuses(&rewind(epoch + 1, 4, start, start), Refusal::StaleEpoch);
    assert_eq!(space.state.agents()["a"].cursor, start);
}

#[test]
fn an_agent_has_begun_once_it_is_rewound_or_claimed_again() {
    let mut space = Space::new();
    assert!(!space.state.has_begun("a"));
    AGENTS.iter().for_each(|name| space.expect(&claim(name, 0)));
    let [a, b] = AGENTS.map(|name| space.state.agents()[name].epoch);
    // The next holder must still go back to the first events if this one dies now.
    space.expect(&Command::Release { agent: "b".to_owned(), epoch: b });
    assert_eq!(AGENTS.map(|name| space.state.has_begun(name)), [false, false]);
    space.expect(&rewind(a, 0, position(a, 0), position(1, 0)));
    space.expect(&claim("b", b));
    assert_eq!(AGENTS.map(|name| space.state.has_begun(name)), [true, true]);
    assert_eq!(space.state.agents()["a"].next_seq(), 1);
}

#[test]
fn agents_take_each_others_place_in_one_step() {
    let mut space = with_facts();
    let (old, new) = (space.state.agents()["a"].clone(), space.state.agents()["b"].clone());
    let stale = reading(&space.state, 7);
    let swap = exchange(&space.state);
    space.expect(&swap);
    let index = space.state.index();
    assert_eq!(keys(&space.state, &p2()).len(), 30);
    assert_eq!(keys(&space.state, &p2())[0], "p(100,100)");
    assert_eq!(keys(&space.state, &q2()).len(), 50);
    let agent = &space.state.agents()["a"];
    assert_eq!((agent.cursor, agent.program, agent.epoch), (new.cursor, new.program, index));
    assert_eq!((&agent.holder, &agent.declared), (&old.holder, &old.declared));
    // What was read or claimed before is too old.
    let write = Draft { ops: vec![assert(p(7, 8))], ..stale };
    let index = index + 1;
    assert_eq!(space.propose(write), Outcome::Refused(index, Refusal::TooOld));
    space.refuses(
        &by_agent(old.epoch, 9, (old.cursor, old.cursor), nothing(0)),
        Refusal::StaleEpoch,
    );
    space.refuses(&claim("a", old.epoch), Refusal::StaleEpoch);
    assert_eq!(space.apply(&swap), Outcome::Committed(index - 1), "a copy changes nothing");
    assert_eq!(keys(&space.state, &p2()).len(), 30);
    // A restored state goes on alike, and back.
    let mut restored = space.restored();
    for space in [&mut space, &mut restored] {
        let back = exchange(&space.state);
        space.expect(&back);
        assert_eq!(keys(&space.state, &p2()).len(), 50);
        space.expect(&claim("a", space.state.agents()["a"].epoch));
    }
    assert_eq!(space.state.digest(), restored.state.digest());
}

#[test]
fn what_is_no_pair_is_refused() {
    let mut space = with_facts();
    let Command::Exchange(good) = exchange(&space.state) else { panic!() };
    let other = |name: &str, arity| Indicator::new(name, arity);
    for predicates in
        [vec![(p2(), other("p", 3))], vec![(p2(), p2())], vec![(p2(), q2()), (other("x", 2), p2())]]
    {
        let bad = Exchange { predicates, ..good.clone() };
        space.refuses(&Command::Exchange(bad), Refusal::Malformed);
    }
    let same = Exchange { with: good.agent.clone(), ..good.clone() };
    space.refuses(&Command::Exchange(same), Refusal::StaleEpoch);
    let unknown = Exchange { with: ("c".to_owned(), 1), ..good };
    space.refuses(&Command::Exchange(unknown), Refusal::StaleEpoch);
    assert_eq!(keys(&space.state, &p2()).len(), 50);
}

#[test]
fn a_snapshot_that_was_begun_before_is_of_its_index() {
    for steps in 0..12 {
        let mut space = with_facts();
        // Enough facts for several items.
        for n in 0..6 {
            space.write((0..1000).map(|k| assert(p(1000 * n + k, 0))).collect());
            space.write((0..1000).map(|k| assert(q(1000 * n + k, 1))).collect());
        }
        let before = space.state.digest();
        space.state.begin_snapshot();
        let mut restore = Restore::whole();
        let mut taken = 0;
        while let Some(item) = space.state.next_snapshot_item() {
            restore.item(&item).unwrap();
            taken += 1;
            if taken == steps {
                let swap = exchange(&space.state);
                space.expect(&swap);
                space.write(vec![retract(3), assert(p(1, 1))]);
            }
        }
        let restored = restore.finish().unwrap();
        assert_eq!(restored.digest(), before, "after {steps} items");
    }
}

#[test]
fn an_exchange_changes_schedules_and_a_deployment_with_the_facts_or_nothing() {
    let mut space = with_facts();
    space.expect(&Command::Raise { level: Level::THIRD, last_id: 0 });
    let held = Held::Schedules.owner("a");
    let plan = |owner: &str, key: i64, due| {
        let entry = Entry::schedule(key.into(), due, Term::atom(ONCE));
        Op::Note { note: encoded(&Entry { owner: owner.to_owned(), ..entry }.note()) }
    };
    space.write(vec![plan(SCHEDULES, 1, 10), plan(&held, 1, 11), plan(&held, 2, 20)]);
    let of = |state: &State, owner: &str| -> Vec<(u64, i64)> {
        state.agenda().queues(owner).flatten().copied().collect()
    };
    let all = [of(&space.state, SCHEDULES), of(&space.state, &held)].concat();
    let trades: Vec<_> =
        all.iter().map(|&(due, number)| Trade { number, due: (due == 20).then_some(25) }).collect();
    let with_notes = |state: &State, trades: &[Trade], index| {
        let Command::Exchange(plain) = exchange(state) else { panic!() };
        let entry = registry::Entry { key: "a".to_owned(), index, text: "new".to_owned() };
        let traded = Op::Note { note: encoded(&Trade::note(trades)) };
        let ops = vec![traded, Registry::Deployments.note(entry).unwrap()];
        let checked = Some(Draft { version: state.index(), reads: Vec::new(), ops });
        Command::Exchange(Exchange { checked, ..plain })
    };
    for (trades, index) in [(&trades[..], 7), (&[Trade { number: 99, due: None }][..], 0)] {
        let outcome = space.apply(&with_notes(&space.state, trades, index));
        assert!(matches!(outcome, Outcome::Refused(_, Refusal::Conflict(_))), "{outcome:?}");
        assert_eq!((keys(&space.state, &p2()).len(), of(&space.state, SCHEDULES).len()), (50, 1));
    }
    let command = with_notes(&space.state, &trades, 0);
    assert_eq!(command.level(), Level::THIRD);
    space.expect(&command);
    let space = space.restored();
    let times = |owner| of(&space.state, owner).iter().map(|it| it.0).collect::<Vec<_>>();
    assert_eq!((times(SCHEDULES), times(&held)), (vec![11, 25], vec![10]));
    assert_eq!(space.state.agenda().summaries().len(), 1, "what is held is not pending");
    assert_eq!(Registry::Deployments.entry(space.state.kb(), "a").unwrap().text, "new");
}

#[test]
fn a_migration_happens_once_and_refuses_what_has_run_before_it() {
    let mut space = with_facts();
    space.expect(&Command::Raise { level: Level::SECOND, last_id: 0 });
    let it = Migration {
        module: "user".into(),
        name: "m".into(),
        from: p2(),
        to: vec![p2()],
        derived: None,
    };
    let migrate = |epoch, version| {
        let (agent, reads) = (("a".to_owned(), epoch), vec![key::whole(&p2()).0]);
        let checked = Some(Draft { version, reads, ops: vec![assert(it.mark(""))] });
        Command::Exchange(Exchange {
            agent: agent.clone(),
            with: agent,
            predicates: vec![(p2(), q2())],
            checked,
        })
    };
    let (epoch, version) = (space.state.agents()["a"].epoch, space.state.index());
    space.refuses(&migrate(epoch + 1, version), Refusal::StaleEpoch);
    assert!(matches!(space.apply(&migrate(epoch, 1)), Outcome::Refused(_, Refusal::Conflict(_))));
    space.expect(&migrate(epoch, version));
    let (index, mut space) = (space.state.index(), space.restored());
    space.refuses(&migrate(epoch, version), Refusal::TooOld);
    assert_eq!(applied(space.state.kb(), &p2()), [(it, index)]);
    assert_eq!(keys(&space.state, &p2()).len(), 30);

    let mut blind =
        |version, fact| space.propose(Draft { version, reads: vec![], ops: vec![assert(fact)] });
    assert!(matches!(blind(version, p(1, 1)), Outcome::Refused(_, Refusal::TooOld)));
    assert!(matches!(blind(version, q(1, 1)), Outcome::Committed(_)));
    assert!(matches!(blind(index, p(1, 1)), Outcome::Committed(_)));
}
