use super::*;

fn at(index: u64) -> Position {
    Position { index, n: 0 }
}

fn claim(node: &str, after: u64) -> Claim {
    let (agent, node, layout) = ("a".to_owned(), node.to_owned(), Layout::default());
    Claim { agent, node, program: [0; 32], mode: Mode::One, after, declared: Vec::new(), layout }
}

/// Returns an agent that was claimed at index 1, and a command that moves its cursor to 3.
fn claimed() -> (Agents, CursorMove<'static>) {
    let mut agents = Agents::default();
    assert_eq!(agents.claim(claim("n", 0), 1, |_| Ok(())), Outcome::Committed(1));
    (agents, CursorMove { agent: "a", epoch: 1, seq: 1, from: at(1), to: at(3) })
}

#[test]
fn only_a_commit_moves_the_cursor_and_a_copy_has_the_first_outcome() {
    for (outcome, cursor) in [(Outcome::Committed(4), 3), (Outcome::Refused(4, Refusal::TooOld), 1)]
    {
        let (mut agents, command) = claimed();
        assert_eq!(agents.check(&command, 4), None);
        agents.settle(&command, None, &outcome);
        assert_eq!(agents.cursor_of("a"), Some(at(cursor)));
        assert_eq!(agents.check(&command, 5), Some(outcome));
    }
}

#[test]
fn a_command_from_before_another_claim_is_refused() {
    let (mut agents, command) = claimed();
    agents.claim(claim("other", 1), 4, |_| Ok(()));
    assert_eq!(agents.check(&command, 5), Some(Outcome::Refused(5, Refusal::StaleEpoch)));
}

#[test]
fn a_claim_and_its_declarations_take_effect_together_or_not_at_all() {
    let (mut agents, _) = claimed();
    let stale = agents.claim(claim("other", 0), 2, |_| panic!("a refused claim declares nothing"));
    assert_eq!(stale, Outcome::Refused(2, Refusal::StaleEpoch));
    let full = agents.claim(claim("other", 1), 3, |_| Err(Refusal::Full("keys")));
    assert_eq!(full, Outcome::Refused(3, Refusal::Full("keys")));
    assert!(agents.by_name()["a"].is_held_in(1));
}
