use super::*;
use crate::command::{Layout, Letter};
use crate::invariant::{DIALECT, Definition, declares};
use crate::level::Level;

impl Space {
    fn claim_of(&self, agent: &str, node: &str, count: u32) -> Command {
        let after = self.state.agents().get(agent).map_or(0, |it| it.epoch);
        let layout = Layout { count, ..Layout::default() };
        Command::Claim(Claim { node: node.to_owned(), layout, ..claim(agent, after) })
    }

    fn letter_of(&self, agent: &str) -> Command {
        let known = &self.state.agents()[agent];
        let (epoch, seq, from) = (known.epoch, known.next_seq(), known.cursor);
        let (agent, to) = (agent.to_owned(), position(self.state.index(), 1));
        Command::Letter(Letter {
            agent,
            epoch,
            seq,
            from,
            to,
            event: p(1, 1),
            reason: String::new(),
            time: None,
        })
    }
}

fn with_two() -> Space {
    let mut space = Space::new();
    space.refuses(&space.claim_of("a", "n", 2), Refusal::Malformed);
    space.expect(&Command::Raise { level: Level::SECOND, last_id: 0 });
    space.expect(&space.claim_of("a", "n", 2));
    space
}

#[test]
fn the_holder_begins_and_a_partition_moves_only_to_even_out() {
    let mut space = with_two();
    space.refuses(&space.claim_of("a#1", "m", 0), Refusal::StaleEpoch);
    space.refuses(&space.claim_of("a#3", "n", 0), Refusal::StaleEpoch);
    for (partition, node) in [("a#1", "n"), ("a#2", "n"), ("a#1", "m")] {
        space.expect(&space.claim_of(partition, node, 0));
    }
    space.refuses(&space.claim_of("a#2", "o", 0), Refusal::StaleEpoch);
}

#[test]
fn another_layout_ends_all_epochs_and_remembers_the_cursors() {
    let mut space = with_two();
    space.expect(&space.claim_of("a#1", "n", 0));
    let first = space.letter_of("a#1");
    space.expect(&space.claim_of("a", "m", 2));
    space.expect(&first);
    let (late, cursors) =
        (space.letter_of("a#1"), space.state.parts_of("a").map(|it| it.cursor).collect::<Vec<_>>());
    space.expect(&space.claim_of("a", "m", 1));
    let mut space = space.restored();
    space.refuses(&late, Refusal::StaleEpoch);
    assert_eq!(
        space.state.agents().values().map(|it| it.cursor).collect::<Vec<_>>(),
        [cursors[0]; 2]
    );
    assert_eq!(space.state.agents()["a"].partitioning.earlier[0].1, cursors);
}

#[test]
fn no_letter_of_a_partition_displaces_another() {
    let mut space = with_two();
    space.expect(&space.claim_of("a#1", "n", 0));
    (0..MAX_LETTERS).for_each(|_| space.expect(&space.letter_of("a#1")));
    let before = space.state.agents()["a#1"].cursor;
    space.refuses(&space.letter_of("a#1"), Refusal::Conflict(Vec::new()));
    assert_eq!(
        (space.state.agents()["a"].letters.len(), space.state.agents()["a#1"].cursor),
        (MAX_LETTERS, before)
    );
}

#[test]
fn a_key_rule_or_an_invariant_with_a_dialect_needs_the_third_level() {
    let plain = Term::atom("goal");
    let tagged = Term::structure(DIALECT, [(); 4].map(|()| plain.clone()));
    for (goal, level) in [(plain.clone(), Level::SECOND), (tagged, Level::THIRD)] {
        let layout = Layout { count: 1, rule: goal.encode().unwrap().into(), ..Layout::default() };
        assert_eq!(Command::Claim(Claim { layout, ..claim("a", 0) }).level(), level);
        let (name, rules, predicates) = (plain.clone(), Vec::new(), Default::default());
        let fact = Definition { name, goal, rules, predicates }.fact("a").unwrap();
        let ops = vec![assert(fact), declares("a")];
        assert_eq!(by_session(1, 1, 0, Draft { ops, ..nothing(0) }).level(), level);
    }
}
