//! How replicas that are started alike come to one space.
//!
//! A replica without the space asks all listed ones. It founds the space only if all of them answer, none has it, and each
//! names it as the first by name. A majority would not do: replicas that have lost their disks do not know what they were.

use crate::apply::{MemberRole, Membership};
use std::collections::BTreeMap;

/// What a replica says of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing<Peer> {
    /// It has the space with this id, or is joining it.
    Has([u8; 32]),
    /// It has none. Once it has heard all listed replicas, it names the founder.
    Lacks(Option<Peer>),
}

/// What a replica without the space does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<Peer> {
    /// It has one of these admit it to the space with this id.
    Join([u8; 32], Vec<Peer>),
    /// It creates the space.
    Found,
    /// It asks again, and meanwhile names this founder.
    Wait(Option<Peer>),
    /// The others have different spaces, of which a person has to choose.
    Split,
    /// A member that runs has its name. It must not take that one's place, not even while that restarts.
    NameTaken,
    /// Two replicas without the space have this name.
    Namesakes(String),
}

/// Decides by the names and standings of the other replicas that have answered. `listed` counts this one, if it is in the list.
pub fn next<Peer: Copy + Ord>(
    (me, name): (Peer, &str),
    listed: usize,
    others: &BTreeMap<Peer, (String, Standing<Peer>)>,
) -> Step<Peer> {
    let mut spaces = BTreeMap::<_, Vec<_>>::new();
    for (peer, (other, standing)) in others {
        if let Standing::Has(id) = standing {
            if other == name {
                return Step::NameTaken;
            }
            spaces.entry(*id).or_default().push(*peer);
        }
    }
    if let Some((id, members)) = spaces.pop_first() {
        return if spaces.is_empty() { Step::Join(id, members) } else { Step::Split };
    }
    let mut by_name = BTreeMap::from([(name, me)]);
    if let Some((_, (name, _))) =
        others.iter().find(|(peer, (name, _))| by_name.insert(name, **peer).is_some())
    {
        return Step::Namesakes(name.clone());
    }
    let first = by_name.values().next().copied().filter(|_| by_name.len() >= listed);
    // One that is not in the list may take itself for the first, but no other does.
    let is_agreed = others.values().all(|(_, standing)| *standing == Standing::Lacks(first));
    if first == Some(me) && is_agreed { Step::Found } else { Step::Wait(first) }
}

/// Whether most of the wanted voters have yet to come. The others go on while one is replaced, and after a recovery.
pub fn is_forming(membership: &Membership, wanted: usize) -> bool {
    let voters = membership.members().values().filter(|it| it.part == MemberRole::Voter);
    voters.count() <= wanted / 2 && membership.last_removal() == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Three replicas are listed, and the two with the first names are not. Answers are lost or old, and disks are wiped.
    #[test]
    fn there_is_never_a_second_space_and_all_get_one() {
        for mut seed in 0..300u64 {
            let mut roll = |sides: usize| {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (seed >> 33) as usize % sides
            };
            let mut all: Vec<_> =
                (0..5).map(|id| (id, Standing::Lacks(None), BTreeMap::new())).collect();
            let (mut ids, mut spaces) = (5.., 0..);
            for turn in 0..1500 {
                let (n, is_calm) = (roll(5), turn > 1000);
                let is_kept = (2..5).any(|m| m != n && matches!(all[m].1, Standing::Has(_)));
                let has_it = matches!(all[n].1, Standing::Has(_));
                if !is_calm && roll(8) == 0 && (is_kept || !has_it) {
                    all[n] = (ids.next().unwrap(), Standing::Lacks(None), BTreeMap::new());
                } else if !has_it && all[n].2.is_empty() {
                    let heard = (2..5).filter(|m| *m != n && (is_calm || roll(3) > 0));
                    all[n].2 =
                        heard.map(|m| (all[m].0, (m.to_string(), all[m].1.clone()))).collect();
                } else if !has_it {
                    all[n].1 =
                        match next((all[n].0, &n.to_string()), 3, &std::mem::take(&mut all[n].2)) {
                            Step::Join(id, _) => Standing::Has(id),
                            Step::Found => Standing::Has([spaces.next().unwrap(); 32]),
                            Step::Wait(founder) => Standing::Lacks(founder),
                            stuck => panic!("{stuck:?}"),
                        };
                }
            }
            let ends: BTreeSet<_> = all.iter().map(|it| it.1 == Standing::Has([0; 32])).collect();
            assert_eq!((spaces.next(), ends), (Some(1), [true].into()));
        }
    }

    #[test]
    fn equal_names_and_different_spaces_are_left_to_a_person() {
        let other = |peer, name: &str, standing| (peer, (name.to_owned(), standing));
        let twin = [other(2, "a", Standing::Lacks(Some(1)))].into();
        assert_eq!(next((1, "a"), 2, &twin), Step::Namesakes("a".to_owned()));
        let split = [other(2, "b", Standing::Has([1; 32])), other(3, "c", Standing::Has([2; 32]))];
        assert_eq!(next((1, "b"), 3, &split.clone().into()), Step::NameTaken);
        assert_eq!(next((1, "a"), 3, &split.into()), Step::Split);
    }
}
