//! How replicas that are started alike come to one space.
//!
//! A replica without the space asks all listed ones. It founds the space only if all of them answer, none has it, and each
//! names it as the first by name. A majority would not do: replicas that have lost their disks do not know what they were.
//!
//! A replica that has a space of the cluster's name may still have another one than its peers: a restore makes a new space,
//! which leads itself. So it serves only with a [`Proof`] that most listed replicas are members of its own.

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
    /// The others have different spaces, and none has most of them. A person has to choose.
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
    let is_undisputed = spaces.len() == 1;
    if let Some((id, members)) = spaces.into_iter().max_by_key(|(_, members)| members.len()) {
        let is_chosen = is_undisputed || members.len() * 2 > listed;
        return if is_chosen { Step::Join(id, members) } else { Step::Split };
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

/// What a replica with a space knows of the node at a listed address, which may be itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sighting {
    /// The first attempt to ask that node has not ended.
    Pending,
    /// No replica of the cluster answers there.
    Silent,
    /// The node is a member of this replica's space.
    Member,
    /// The node has no space, is joining this one, or was removed from it.
    Outside,
    /// The node has another space, with this id.
    Apart([u8; 32]),
}

/// Why a replica may serve its space, or may not. It is stored with the space, so that a restart waits for nobody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Proof {
    /// The space is new here: founded, joined, restored or converted.
    #[default]
    Missing,
    /// The space lacks a majority, and a listed replica was seen with another one.
    Disputed,
    /// Most listed replicas were members.
    Majority,
    /// A person has chosen this space by `synod space recover`.
    Recovered,
}

impl Proof {
    /// Whether the replica takes reads and writes, and runs agents.
    pub fn serves(self) -> bool {
        matches!(self, Self::Majority | Self::Recovered)
    }

    /// Returns the proof after a look at all listed addresses. `voters` of the `wanted` ones vote.
    pub fn after(self, listed: &[Sighting], voters: usize, wanted: usize) -> Self {
        let members = listed.iter().filter(|it| **it == Sighting::Member).count();
        let apart = listed.iter().filter(|it| matches!(it, Sighting::Apart(_))).count();
        match self {
            // The other space serves, so this one must not, whoever has chosen it.
            _ if is_outnumbered(listed) => Self::Disputed,
            // With fewer voters, a write would be on too few disks.
            _ if members * 2 > listed.len() && voters * 2 > wanted => Self::Majority,
            // Silence takes nothing away: Raft decides whether those that are left can write.
            Self::Majority if apart * 2 < listed.len() => self,
            Self::Missing if apart == 0 => self,
            Self::Recovered => self,
            _ => Self::Disputed,
        }
    }

    /// Whether the replica lets another one join. That may give its space a majority, which must not happen by accident
    /// to an old backup while the replicas with the newer data are away.
    pub fn admits(self, listed: &[Sighting]) -> bool {
        let agrees = |sighting: &Sighting| match sighting {
            Sighting::Member | Sighting::Outside => true,
            Sighting::Silent => self == Self::Missing,
            Sighting::Pending | Sighting::Apart(_) => false,
        };
        self.serves() || listed.iter().all(agrees)
    }
}

/// Whether most listed replicas share one other space.
pub fn is_outnumbered(listed: &[Sighting]) -> bool {
    let is_common =
        |one: &Sighting| listed.iter().filter(|it| *it == one).count() * 2 > listed.len();
    listed.iter().any(|it| matches!(it, Sighting::Apart(_)) && is_common(it))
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

    #[test]
    fn a_replica_without_data_joins_the_space_of_most_listed_ones() {
        let has = |peer: u8, id| (peer, (peer.to_string(), Standing::Has([id; 32])));
        let others = [has(2, 1), has(3, 9), has(4, 1)].into();
        assert_eq!(next((1, "a"), 3, &others), Step::Join([1; 32], vec![2, 4]));
        assert_eq!(next((1, "a"), 5, &others), Step::Split);
    }

    /// A letter for each address: member, outside, silent, pending, or a digit for another space.
    fn seen(letters: &str) -> Vec<Sighting> {
        let sighting = |letter| match letter {
            b'm' => Sighting::Member,
            b'o' => Sighting::Outside,
            b's' => Sighting::Silent,
            b'p' => Sighting::Pending,
            id => Sighting::Apart([id; 32]),
        };
        letters.bytes().map(sighting).collect()
    }

    #[test]
    fn a_replica_serves_with_most_listed_ones_or_after_a_recovery() {
        use Proof::{Disputed, Majority, Missing, Recovered};
        for (what, before, listed, voters, after) in [
            ("restored, just started", Missing, "mpp", 1, Missing),
            ("restored, peers away", Missing, "mss", 1, Missing),
            ("restored beside its peers", Missing, "m11", 1, Disputed),
            ("and the peers go away", Disputed, "mss", 1, Disputed),
            ("all restored", Missing, "m12", 1, Disputed),
            ("another one has joined", Disputed, "mmo", 1, Disputed),
            ("and votes", Disputed, "mmo", 2, Majority),
            ("the voters are not listed", Missing, "mss", 3, Missing),
            ("upgraded, one is down", Missing, "mms", 3, Majority),
            ("restarted", Majority, "ppp", 3, Majority),
            ("one peer was restored", Majority, "ms1", 3, Majority),
            ("both were", Majority, "m12", 3, Disputed),
            ("half of the list is apart", Missing, "mm11", 3, Disputed),
            ("recovered", Recovered, "ms1", 1, Recovered),
            ("chosen of three restored", Recovered, "m12", 1, Recovered),
            ("the lost majority is back", Recovered, "m11", 1, Disputed),
            ("the others have joined", Recovered, "mmm", 3, Majority),
        ] {
            assert_eq!(before.after(&seen(listed), voters, 3), after, "{what}");
        }
    }

    #[test]
    fn a_space_that_was_disputed_grows_only_when_all_listed_replicas_agree() {
        let admitting =
            |proof: Proof| ["moo", "mos", "mop", "mo1"].map(|it| proof.admits(&seen(it)));
        assert_eq!(admitting(Proof::Missing), [true, true, false, false]);
        assert_eq!(admitting(Proof::Disputed), [true, false, false, false]);
        assert_eq!(admitting(Proof::Majority), [true; 4]);
        assert_eq!(admitting(Proof::Recovered), [true; 4]);
    }

    /// Every way to put five replicas into three spaces, with any earlier proofs.
    #[test]
    fn replicas_that_hear_each_other_serve_one_space_unless_a_person_has_chosen_two() {
        for code in 0..3u8.pow(5) {
            let spaces = [0, 1, 2, 3, 4].map(|n| code / 3u8.pow(n) % 3);
            let serves = |own: &u8| {
                let sighting =
                    |id| if id == *own { Sighting::Member } else { Sighting::Apart([id; 32]) };
                let proofs = [Proof::Missing, Proof::Disputed, Proof::Majority];
                proofs.iter().any(|it| it.after(&spaces.map(sighting), 3, 3).serves())
            };
            let served: BTreeSet<_> = spaces.into_iter().filter(serves).collect();
            assert!(served.len() <= 1, "{spaces:?}");
        }
    }
}
