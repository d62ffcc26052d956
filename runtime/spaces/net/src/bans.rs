//! The tickets that a removal has left open do not admit the removed node. Pure.
//!
//! A removal revokes all tickets, but releases up to 0.5 wrote a *ban* instead: a ticket without uses, whose hash follows
//! from the member's id. The state remembers it as spent until it expires, together with the last ticket that it is about.

use synod_core::apply::{Membership, Ticket};

fn hash_of(member: u64) -> [u8; 32] {
    blake3::derive_key("synod ban of a member 1", &member.to_be_bytes())
}

/// Whether a node was removed by a person, or dropped by a recovery, after a ticket was issued.
pub(crate) fn is_barred(membership: &Membership, peer: &[u8], ticket: &Ticket) -> bool {
    // Only the last recovery is remembered. Any removal before it may have been an earlier one.
    let is_recovery = |at: u64| {
        let last = membership.recovery().map_or(0, |recovery| recovery.index);
        at == last || at < last && membership.generation() > 1
    };
    let mut later = membership.removals_of(peer).filter(|(_, at)| *at > ticket.since);
    membership.of_peer(peer).is_none()
        && later.any(|(id, at)| membership.is_spent(&hash_of(id)) || is_recovery(at))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::apply::State;
    use synod_core::command::{Admit, Command, Configure, IssueTicket, Recover};

    fn apply(state: &mut State, command: &Command) {
        drop(state.apply(0, &command.encode()));
    }

    fn issue(state: &mut State, n: u8) {
        apply(
            state,
            &Command::IssueTicket(IssueTicket {
                hash: [n; 32],
                until: 9,
                uses: 99,
                is_restricted: false,
            }),
        );
    }

    #[test]
    fn old_tickets_admit_who_has_left_and_not_who_was_removed_or_dropped() {
        let mut state = State::new([1; 32]);
        issue(&mut state, 1);
        for n in 1..=4u8 {
            let (peer, node, ticket) = (vec![n].into(), n.to_string(), (n > 1).then_some([1; 32]));
            let admit = Admit { peer, node, nonce: [n; 16], ticket, after: 0 };
            apply(&mut state, &Command::Admit(admit));
        }
        let barred = |state: &State, ticket: u8| -> Vec<u8> {
            let membership = state.membership();
            let ticket = &membership.tickets()[&[ticket; 32]];
            (1..=5).filter(|n| is_barred(membership, &[*n], ticket)).collect()
        };
        let ban = IssueTicket { hash: hash_of(2), until: 9, uses: 0, is_restricted: false };
        apply(&mut state, &Command::IssueTicket(ban));
        assert_eq!(state.membership().tickets().len(), 1, "a ban admits nobody");
        let removed = Configure { removed: [2, 3].into(), ..Configure::default() };
        apply(&mut state, &Command::Configure(removed));
        issue(&mut state, 2);
        assert_eq!((barred(&state, 1), barred(&state, 2)), (vec![2], vec![]));

        let (node, dropped, words) = ("1".to_owned(), Default::default(), String::new());
        let recover = Recover { generation: 1, voter: 1, node, dropped, words };
        apply(&mut state, &Command::Recover(recover));
        issue(&mut state, 3);
        assert_eq!([1, 2, 3].map(|n| barred(&state, n)), [vec![2, 4], vec![4], vec![]]);
    }
}
