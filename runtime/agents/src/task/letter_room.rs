//! What an agent does when its letters are at their limit, beyond which the space drops the oldest.

use super::Task;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::apply::{MAX_LETTER_BYTES, MAX_LETTERS};
use synod_core::kb::Position;

impl Task {
    /// Returns the letters that the space drops if an event becomes one, and the cursor moves to `to`. The error is why
    /// the agent is to pause instead.
    pub(super) async fn displaced_letters(
        &self,
        event: &[u8],
        to: Position,
    ) -> Result<Vec<Position>, String> {
        // The limit is on what is stored.
        let sealed = self.space.subjects().get().seal_event(event, &mut BTreeSet::new());
        let len = sealed.ok().flatten().map_or(event.len(), |sealed| sealed.len());
        let (agent, from) = (self.agent.clone(), self.cursor);
        let look = self.space.read_state(move |state| {
            let letters = state.agents().get(&agent).into_iter().flat_map(|known| &known.letters);
            let sizes = letters.map(|(position, letter)| (*position, letter.event.len()));
            let position = match from < to {
                true => Position { n: to.n.saturating_sub(1), ..to },
                false => Position { index: state.index() + 1, n: 0 },
            };
            beyond_limits(&sizes.chain([(position, len)]).collect())
        });
        let displaced = look.await.unwrap_or_default();
        if displaced.is_empty() || !self.failures.keeps_all_letters() {
            return Ok(displaced);
        }
        let name = &self.definition.name;
        Err(format!(
            "it has no room for another letter (`synod agent letters {name}` lists and drops them)"
        ))
    }
}

/// Returns the oldest letters, without which the others keep the limits. The newest always stays.
fn beyond_limits(sizes: &BTreeMap<Position, usize>) -> Vec<Position> {
    let (mut count, mut bytes) = (sizes.len(), sizes.values().sum::<usize>());
    let mut beyond = Vec::new();
    for (position, size) in sizes {
        if count == 1 || (count <= MAX_LETTERS && bytes <= MAX_LETTER_BYTES) {
            break;
        }
        (count, bytes) = (count - 1, bytes - size);
        beyond.push(*position);
    }
    beyond
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_letters_are_beyond_either_limit() {
        let beyond = |sizes: &[usize]| -> Vec<u64> {
            let positions = (1..).map(|index| Position { index, n: 0 });
            let beyond = beyond_limits(&positions.zip(sizes.iter().copied()).collect());
            beyond.iter().map(|position| position.index).collect()
        };
        assert!(beyond(&[1; MAX_LETTERS]).is_empty());
        assert_eq!(beyond(&[1; MAX_LETTERS + 1]), [1]);
        assert!(beyond(&[1, MAX_LETTER_BYTES - 1]).is_empty());
        assert_eq!(beyond(&[1, 1, 1, MAX_LETTER_BYTES - 1]), [1, 2]);
        assert_eq!(beyond(&[1, MAX_LETTER_BYTES + 1]), [1]);
    }
}
