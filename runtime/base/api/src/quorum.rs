//! Whether a space keeps its quorum without a member. Nodes and their clients decide it alike.

use crate::MemberInfo;

/// Returns the voters that are away, if nothing can be written without them once a member has been removed.
pub fn needed_after(mut members: Vec<MemberInfo>, removed: u64) -> Option<String> {
    members.retain(|member| member.id != removed);
    needed(&members).filter(|_| successors(&members, removed).is_empty())
}

/// Returns the voters that are away, if the connected ones are no majority.
pub fn needed(members: &[MemberInfo]) -> Option<String> {
    let away = members.iter().filter(|member| member.part == "voter" && !member.is_connected);
    let away: Vec<_> = away.map(|voter| voter.node.as_str()).collect();
    (lacking(members.iter()) > 0).then(|| away.join(", "))
}

/// The learners that have to vote for the space to keep its quorum without a member. Empty if they are too few.
pub fn successors(members: &[MemberInfo], removed: u64) -> Vec<u64> {
    let others = members.iter().filter(|member| member.id != removed);
    let lacking = lacking(others.clone());
    let learners = others
        .filter(|member| member.part == "learner" && member.is_connected && !member.restricted);
    let learners: Vec<u64> = learners.map(|learner| learner.id).take(lacking).collect();
    if learners.len() == lacking { learners } else { Vec::new() }
}

/// The number of further connected voters that it takes for a majority.
fn lacking<'a>(members: impl Iterator<Item = &'a MemberInfo>) -> usize {
    let voters = members.filter(|member| member.part == "voter");
    let (connected, away): (Vec<_>, Vec<_>) = voters.partition(|voter| voter.is_connected);
    if away.is_empty() { 0 } else { (away.len() + 1).saturating_sub(connected.len()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members with ids from 0: `v` is a voter and `l` a learner, in upper case if it is connected.
    fn members(letters: &str) -> Vec<MemberInfo> {
        let member = |(id, letter): (u64, char)| MemberInfo {
            restricted: false,
            id,
            node: format!("n{id}"),
            peer: String::new(),
            part: if "vV".contains(letter) { "voter" } else { "learner" }.to_owned(),
            is_leader: false,
            is_here: false,
            is_connected: letter.is_uppercase(),
            lag: None,
        };
        (0..).zip(letters.chars()).map(member).collect()
    }

    #[test]
    fn learners_are_promoted_only_if_that_saves_the_quorum() {
        assert_eq!(successors(&members("VVvlLL"), 0), [4]);
        for needless in ["VVVL", "vVVL", "LVVvL", "VVvl", "VVvvL"] {
            assert_eq!(successors(&members(needless), 0), [0; 0], "{needless}");
        }
        assert_eq!(needed(&members("VvL")).as_deref(), Some("n1"));
        assert_eq!(needed(&members("VVvl")), None);
    }

    #[test]
    fn a_person_is_asked_only_if_no_learner_saves_the_quorum() {
        assert_eq!(needed_after(members("VVvl"), 0).as_deref(), Some("n2"));
        assert_eq!(needed_after(members("VVVvvl"), 0).as_deref(), Some("n3, n4"));
        for safe in ["VVvL", "VVV", "vVV", "V"] {
            assert_eq!(needed_after(members(safe), 0), None, "{safe}");
        }
    }
}
