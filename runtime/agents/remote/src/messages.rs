//! Encoding of the messages that agents publish on topics. `gossip.cddl` describes it.

use synod_bridge::limits::{MAX_GOSSIP, MAX_NAME};
use synod_net::{AGENT_TOPICS, MAX_NAME_BYTES, name};
use synod_prolog::frame::MAX_PUBLISHED_BYTES;
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};
use synod_term::{Term, spelling};

/// The version of messages; others are refused.
const VERSION: u64 = 1;
/// In the label of the node, a term's spelling marks follow this. Gossip has no negotiation, and older nodes and guests
/// refuse any other field, and any term that is not in normal form.
const BEFORE_MARKS: &str = " ~";
/// Bytes of a topic's name, at most.
pub(crate) const MAX_TOPIC_BYTES: usize = MAX_NAME - AGENT_TOPICS.len();
/// Bytes of a term, at most.
pub(crate) const MAX_TERM_BYTES: usize = MAX_PUBLISHED_BYTES;
const _: () = assert!(MAX_TERM_BYTES + 2 * MAX_NAME_BYTES + 32 <= MAX_GOSSIP);

/// A message on a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The agent or client that published it.
    pub agent: String,
    /// The node that it was published on.
    pub node: String,
    /// The term, encoded.
    pub term: Vec<u8>,
}

/// Returns a topic's name in the network.
pub fn to_network(topic: &str) -> String {
    format!("{AGENT_TOPICS}{topic}")
}

/// Returns the topic that has this name in the network, if it is one of agents.
pub fn from_network(topic: &str) -> Option<&str> {
    topic.strip_prefix(AGENT_TOPICS)
}

/// Checks that a term can be published on a topic.
pub fn check(topic: &str, term: &[u8]) -> Result<(), String> {
    if topic.is_empty() || topic.len() > MAX_TOPIC_BYTES {
        return Err(format!(
            "a topic name must have 1 to {MAX_TOPIC_BYTES} bytes, but this one has {}",
            topic.len()
        ));
    }
    if term.len() > MAX_TERM_BYTES {
        return Err(format!(
            "the term has {} bytes, but a published term can have at most {MAX_TERM_BYTES}: \
             store it in a fact or an event, and publish a reference to it",
            term.len()
        ));
    }
    Ok(())
}

impl Message {
    /// Returns the data of a gossip message.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.array(4).uint(VERSION).text(&self.agent);
        let spelling_marks =
            spelling::is_spelled(&self.term).then(|| spelling::marks(&self.term)).flatten();
        let label = spelling_marks.map(|marks| format!("{}{BEFORE_MARKS}{marks}", self.node));
        match label.filter(|label| label.len() <= MAX_NAME_BYTES) {
            Some(label) => w.text(&label).bytes(&spelling::normal(&self.term)),
            None => w.text(&self.node).bytes(&self.term),
        };
        w.into_vec()
    }

    /// The reverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(4)?;
        if r.uint()? != VERSION {
            return Err(r.invalid("an unsupported message version"));
        }
        let (agent, node) = (name(&mut r)?, name(&mut r)?);
        let term = r.bytes()?;
        if term.len() > MAX_TERM_BYTES {
            return Err(
                r.error(ErrorKind::TooMany { bound: MAX_TERM_BYTES, of: "bytes of a term" })
            );
        }
        if Term::check(term).is_err() {
            return Err(r.invalid("a term that cannot be read"));
        }
        let marked =
            node.rsplit_once(BEFORE_MARKS).filter(|(_, spelling_marks)| !spelling_marks.is_empty());
        let spelled = marked.and_then(|(node, spelling_marks)| {
            Some((node.to_owned(), spelling::with_marks(term, spelling_marks)?))
        });
        let (node, term) = spelled
            .filter(|(_, term)| term.len() <= MAX_TERM_BYTES)
            .unwrap_or_else(|| (node, term.to_vec()));
        r.end()?;
        Ok(Self { agent, node, term })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_api::hex::hex;

    fn message(term: &Term) -> Message {
        let (agent, node) = ("bank".to_owned(), "alpha".to_owned());
        Message { agent, node, term: term.encode().unwrap() }
    }

    #[test]
    fn a_spelling_travels_beside_the_normal_form() {
        use synod_term::text::{Dialect, read_as_written};
        let term =
            read_as_written(r#"p([a,b],"ab",[],f("",'[]'),0.0,-0.0,rdiv(1,3))"#, Dialect::Swi)
                .unwrap();
        let (spelled, mut normal) = (message(&term), message(&term.clone().normalized()));
        normal.node += " ~s2sa1ss";
        assert_eq!(spelled.encode(), normal.encode());
        for sent in [spelled, message(&Term::List(vec![term; 100]))] {
            assert_eq!(Message::decode(&sent.encode()), Ok(sent));
        }
    }

    #[test]
    fn a_message_has_these_bytes() {
        let bytes = message(&Term::Integer(7)).encode();
        assert_eq!(hex(&bytes), GOLDEN);
        assert_eq!(Message::decode(&bytes).unwrap(), message(&Term::Integer(7)));
    }

    const GOLDEN: &str = "84016462616e6b65616c7068614107";

    #[test]
    fn what_is_no_message_is_refused() {
        let good = message(&Term::atom("a")).encode();
        for cut in 0..good.len() {
            assert!(Message::decode(&good[..cut]).is_err(), "{cut}");
        }
        let mut other = good.clone();
        other[1] = 2;
        assert!(Message::decode(&other).unwrap_err().to_string().contains("version"));
        let mut long = message(&Term::atom("a"));
        long.agent = "x".repeat(MAX_NAME_BYTES + 1);
        assert!(Message::decode(&long.encode()).is_err());
        let no_term = Message { term: vec![0xff], ..message(&Term::atom("a")) };
        assert!(Message::decode(&no_term.encode()).is_err());
        assert!(Message::decode(&[good, vec![0]].concat()).is_err());
    }

    #[test]
    fn what_is_largest_fits_into_gossip() {
        let term = vec![0; MAX_TERM_BYTES];
        let (agent, node) = ("a".repeat(MAX_NAME_BYTES), "n".repeat(MAX_NAME_BYTES));
        assert!(Message { agent, node, term }.encode().len() <= MAX_GOSSIP);
        assert!(check("news", &vec![0; MAX_TERM_BYTES]).is_ok());
        assert!(check("news", &vec![0; MAX_TERM_BYTES + 1]).unwrap_err().contains("bytes"));
        assert!(check("", &[]).is_err());
        assert!(check(&"t".repeat(MAX_TOPIC_BYTES), &[]).is_ok());
        assert_eq!(to_network(&"t".repeat(MAX_TOPIC_BYTES)).len(), MAX_NAME);
        assert!(check(&"t".repeat(MAX_TOPIC_BYTES + 1), &[]).is_err());
    }

    #[test]
    fn topics_of_others_are_none_of_agents() {
        assert_eq!(from_network(&to_network("news")), Some("news"));
        assert_eq!(from_network("news"), None);
        assert_eq!(from_network("synod/agents/2/news"), None);
    }

    proptest! {
        #[test]
        fn no_bytes_are_too_much(bytes: Vec<u8>) {
            drop(Message::decode(&bytes));
        }
    }
}
