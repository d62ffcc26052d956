//! The letters about a subject that is forgotten. They are a part of the space's state, which retention does not remove.

use super::unsealed::{Plain, content};
use std::collections::BTreeMap;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::{Outcome, State};
use synod_core::command::{Command, MAX_LETTERS};
use synod_core::kb::Position;
use synod_core::subject::{Opened, Subjects};
use synod_space::{Ended, Space};

/// The positions of letters, by agent.
#[derive(Default)]
pub(crate) struct Letters {
    /// Nobody can read them any more, or they name the subject and are from before that was declared.
    about: BTreeMap<String, Vec<Position>>,
    /// They contain the same term, which may mean something else there.
    pub(crate) others: BTreeMap<String, Vec<String>>,
}

impl Letters {
    pub(crate) fn find(state: &State, subjects: &Subjects, subject: &Plain) -> Self {
        let mut found = Self::default();
        for (name, agent) in state.agents() {
            for (position, letter) in &agent.letters {
                if subjects.open_event(&letter.event) == Opened::Forgotten
                    || subject.is_named_in(&letter.event, &subjects.declared)
                {
                    found.about.entry(name.clone()).or_default().push(*position);
                } else if subject.is_in(content(&letter.event))
                    || subject.is_in_reason(&letter.reason)
                {
                    found.others.entry(name.clone()).or_default().push(position.to_string());
                }
            }
        }
        found
    }

    /// Drops those that are about the subject. Returns how many there were.
    pub(crate) async fn drop_from(&self, space: &Space) -> Result<u64, ErrorBody> {
        let chunks = self.about.iter().flat_map(|(agent, all)| {
            all.chunks(MAX_LETTERS).map(|some| (agent.clone(), some.to_vec()))
        });
        for (agent, positions) in chunks.collect::<Vec<_>>() {
            let ended = space.commit(&Command::DropLetters { agent, positions }).await;
            if !matches!(ended, Some(Ended::Applied(Outcome::Committed(_)))) {
                let text = "the subject's key is destroyed, but its dead letters may remain: \
                     run `synod forget` again";
                return Err(error(Code::NoQuorum, text));
            }
        }
        Ok(self.about.values().map(|positions| positions.len() as u64).sum())
    }
}
