//! The names of a network's members, which a resolver answers that exists only in the data plane. The device leads to its
//! address, so a program asks it as any server of DNS.

use super::probe::set_ip_checksum;
use hickory_proto::op::{Message, MessageType, OpCode, ResponseCode};
use hickory_proto::rr::rdata::{A, AAAA};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

const UDP: u8 = 17;
const PORT: u16 = 53;
/// Bytes of the headers of IPv4 and UDP.
const HEADERS: usize = 28;
/// For how many seconds an answer holds. A member can change its address.
const TTL: u32 = 10;

/// The addresses of a member.
pub type Addresses = (Ipv4Addr, Ipv6Addr);

/// The names of all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Names {
    /// The resolver's address.
    pub resolver: Ipv4Addr,
    /// What the names end with: `office.synod`.
    pub domain: String,
    /// The members' addresses, by the names of their nodes in small letters.
    pub members: BTreeMap<String, Addresses>,
}

impl Names {
    /// Returns the answer to a packet for the resolver, as a packet. `None` if it is no question.
    pub(super) fn answer(&self, packet: &[u8]) -> Option<Vec<u8>> {
        let (headers, question) = packet.split_first_chunk::<HEADERS>()?;
        let is_question = headers[0] == 0x45
            && headers[9] == UDP
            // No fragment.
            && headers[6] & 0x3f == 0
            && headers[7] == 0
            && headers[22..24] == PORT.to_be_bytes();
        if !is_question {
            return None;
        }
        let answer = self.answer_message(&Message::from_vec(question).ok()?)?.to_vec().ok()?;
        let len = |len: usize| u16::try_from(len).ok().map(u16::to_be_bytes);
        let mut packet = vec![0; HEADERS];
        packet[0] = 0x45;
        packet[2..4].copy_from_slice(&len(HEADERS + answer.len())?);
        packet[8] = 64;
        packet[9] = UDP;
        // Back to where it came from.
        packet[12..16].copy_from_slice(&headers[16..20]);
        packet[16..20].copy_from_slice(&headers[12..16]);
        packet[20..22].copy_from_slice(&headers[22..24]);
        packet[22..24].copy_from_slice(&headers[20..22]);
        // A datagram over IPv4 needs no checksum.
        packet[24..26].copy_from_slice(&len(8 + answer.len())?);
        set_ip_checksum(&mut packet);
        packet.extend(answer);
        Some(packet)
    }

    fn answer_message(&self, question: &Message) -> Option<Message> {
        let metadata = question.metadata;
        if metadata.message_type != MessageType::Query {
            return None;
        }
        let mut answer = Message::response(metadata.id, metadata.op_code);
        answer.metadata.recursion_desired = metadata.recursion_desired;
        answer.metadata.authoritative = true;
        let (OpCode::Query, [query]) = (metadata.op_code, question.queries.as_slice()) else {
            answer.metadata.response_code = ResponseCode::NotImp;
            return Some(answer);
        };
        answer.add_query(query.clone());
        let name = query.name().to_lowercase().to_ascii();
        let name = name.trim_end_matches('.');
        let member = name.strip_suffix(&self.domain).map(|rest| rest.strip_suffix('.'));
        answer.metadata.response_code = match member {
            None => ResponseCode::Refused,
            Some(None) if name == self.domain => ResponseCode::NoError,
            Some(member) => match member.and_then(|member| self.members.get(member)) {
                None => ResponseCode::NXDomain,
                Some(addresses) => {
                    answer.add_answers(record(query.name(), query.query_type(), *addresses));
                    ResponseCode::NoError
                }
            },
        };
        Some(answer)
    }
}

fn record(name: &Name, wanted: RecordType, (v4, v6): Addresses) -> Option<Record> {
    let data = match wanted {
        RecordType::A => RData::A(A(v4)),
        RecordType::AAAA => RData::AAAA(AAAA(v6)),
        _ => return None,
    };
    Some(Record::from_rdata(name.clone(), TTL, data))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;
    use hickory_proto::op::Query;
    use proptest::prelude::*;

    fn names() -> Names {
        let addresses = (Ipv4Addr::new(10, 1, 1, 2), Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 2));
        Names {
            resolver: Ipv4Addr::new(10, 1, 1, 254),
            domain: "office.synod".to_owned(),
            members: BTreeMap::from([("alpha".to_owned(), addresses)]),
        }
    }

    fn question(name: &str, wanted: RecordType) -> Vec<u8> {
        let mut message = Message::query();
        message.add_query(Query::query(name.parse().unwrap(), wanted));
        let mut packet = vec![0x45, 0, 0, 0, 0, 0, 0, 0, 64, UDP, 0, 0, 10, 1, 1, 1, 10, 1, 1, 254];
        packet.extend([200, 1, 0, 53, 0, 0, 0, 0]);
        packet.extend(message.to_vec().unwrap());
        packet
    }

    #[test]
    fn members_have_names_and_nobody_else() {
        let ask = |name: &str, wanted: RecordType| {
            let packet = names().answer(&question(name, wanted)).unwrap();
            assert_eq!(packet[12..24], [10, 1, 1, 254, 10, 1, 1, 1, 0, 53, 200, 1]);
            let message = Message::from_vec(&packet[HEADERS..]).unwrap();
            let answers = message.answers.iter().map(|record| record.data.to_string()).collect();
            (message.metadata.response_code, answers)
        };
        let found = |address: &str| (ResponseCode::NoError, vec![address.to_owned()]);
        assert_eq!(ask("alpha.office.synod.", RecordType::A), found("10.1.1.2"));
        assert_eq!(ask("Alpha.Office.synod.", RecordType::AAAA), found("fd00::2"));
        assert_eq!(ask("alpha.office.synod.", RecordType::MX), (ResponseCode::NoError, vec![]));
        assert_eq!(ask("beta.office.synod.", RecordType::A), (ResponseCode::NXDomain, vec![]));
        assert_eq!(ask("xoffice.synod.", RecordType::A), (ResponseCode::NXDomain, vec![]));
        assert_eq!(ask("example.com.", RecordType::A), (ResponseCode::Refused, vec![]));
        let mut other = question("alpha.office.synod.", RecordType::A);
        other[23] = 54;
        assert_eq!(names().answer(&other), None);
    }

    proptest! {
        #[test]
        fn no_question_is_too_odd(at: prop::sample::Index, byte: u8, len: prop::sample::Index) {
            let mut packet = question("alpha.office.synod.", RecordType::A);
            let at = at.index(packet.len());
            packet[at] = byte;
            packet.truncate(len.index(packet.len() + 1));
            names().answer(&packet);
        }
    }
}
