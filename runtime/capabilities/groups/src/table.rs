//! Who belongs to which group, by the records that were heard. Pure: times are arguments.

use crate::record::Record;
use std::collections::BTreeMap;
use std::time::Duration;
use synod_bridge::PeerId;

/// How long a record counts after it was heard.
pub(crate) const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// The memory for all records: some 50,000 nodes with one group each. Beyond it newcomers are not heard.
const MAX_BYTES: usize = 32 << 20;
/// What a node, and each of its groups, counts for beside its texts.
const OVERHEAD: usize = 256;

/// A node in a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Member {
    pub(crate) group: String,
    pub(crate) node: String,
    pub(crate) peer: PeerId,
    /// Empty if its program gave none.
    pub(crate) address: String,
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// The newest record of each node, and when it was heard.
    nodes: BTreeMap<PeerId, (Record, Duration)>,
    bytes: usize,
}

/// A record has no room.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Full;

impl Table {
    /// Takes a record, unless a newer one is known. Returns whether any group has changed.
    pub(crate) fn hear(
        &mut self,
        peer: PeerId,
        record: Record,
        now: Duration,
    ) -> Result<bool, Full> {
        let known = self.nodes.get(&peer).map(|(known, _)| known);
        if known.is_some_and(|known| known.time >= record.time) {
            return Ok(false);
        }
        let bytes = self.bytes - known.map_or(0, size) + size(&record);
        if bytes > MAX_BYTES {
            return Err(Full);
        }
        let is_same = known.is_some_and(|it| it.groups == record.groups && it.node == record.node);
        // One without groups is kept, too, or a late one would bring them back.
        self.nodes.insert(peer, (record, now));
        self.bytes = bytes;
        Ok(!is_same)
    }

    /// Forgets the nodes that are silent. Returns whether there were any.
    pub(crate) fn expire(&mut self, now: Duration) -> bool {
        let before = self.bytes;
        let silent =
            self.nodes.extract_if(.., |_, (_, at)| now.saturating_sub(*at) >= RECORD_TIMEOUT);
        self.bytes -= silent.map(|(_, (record, _))| size(&record)).sum::<usize>();
        self.bytes != before
    }

    pub(crate) fn has(&self, peer: &PeerId, group: &str) -> bool {
        self.nodes.get(peer).is_some_and(|(record, _)| record.groups.contains_key(group))
    }

    /// Returns the members of a group, or of all groups.
    pub(crate) fn members(&self, group: Option<&str>) -> Vec<Member> {
        let mut all = Vec::new();
        for (peer, (Record { node, groups, .. }, _)) in &self.nodes {
            let member = |(group, address): (&String, &String)| Member {
                group: group.clone(),
                node: node.clone(),
                peer: *peer,
                address: address.clone(),
            };
            match group {
                Some(group) => all.extend(groups.get_key_value(group).map(member)),
                None => all.extend(groups.iter().map(member)),
            }
        }
        all
    }
}

fn size(record: &Record) -> usize {
    let groups =
        record.groups.iter().map(|(group, address)| OVERHEAD + group.len() + address.len());
    OVERHEAD + record.node.len() + groups.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::MAX_GROUPS;

    const NOW: Duration = Duration::from_secs(100);

    fn record(time: u64, groups: &[&str]) -> Record {
        let groups = groups.iter().map(|group| ((*group).to_owned(), String::new())).collect();
        Record { time, node: "a".to_owned(), groups }
    }

    #[test]
    fn the_newest_record_counts_until_its_node_is_silent() {
        let (mut table, peer) = (Table::default(), PeerId::random());
        assert_eq!(table.hear(peer, record(1, &["chat", "game"]), NOW), Ok(true));
        assert_eq!(table.hear(peer, record(2, &["chat", "game"]), NOW), Ok(false));
        assert_eq!((table.members(Some("chat")).len(), table.members(None).len()), (1, 2));
        assert_eq!(table.hear(peer, record(4, &["game"]), NOW), Ok(true));
        assert_eq!(table.hear(peer, record(3, &["chat"]), NOW * 2), Ok(false), "it is late");
        assert!(table.has(&peer, "game") && !table.has(&peer, "chat"));
        assert!(!table.expire(NOW + RECORD_TIMEOUT / 2));
        assert!(table.expire(NOW + RECORD_TIMEOUT));
        assert_eq!((table.members(None), table.bytes), (Vec::new(), 0));
    }

    #[test]
    fn invented_nodes_take_the_place_of_nobody() {
        let (mut table, first) = (Table::default(), PeerId::random());
        table.hear(first, record(1, &["chat"]), NOW).unwrap();
        let names: Vec<_> = (0..MAX_GROUPS).map(|n| format!("{n:0255}")).collect();
        let large = record(1, &names.iter().map(String::as_str).collect::<Vec<_>>());
        let taken =
            (0..1000).take_while(|_| table.hear(PeerId::random(), large.clone(), NOW).is_ok());
        assert!((500..1000).contains(&taken.count()));
        assert_eq!(table.hear(first, record(2, &["chat"]), NOW), Ok(false));
        assert!(table.has(&first, "chat"));
    }
}
