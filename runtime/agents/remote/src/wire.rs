//! Encoding of goals for agents of other nodes, and of what comes of them.
//!
//! ```text
//! request  = [1, [* membership_proof: bstr .size 16], agent, space: bstr .size 32 / null, kind, goal, chunk, limit / null,
//!             at_least, as_of / null, once / null, depth, ? caller, ? limits, ? secrets]
//!   kind   = 0 query / 1 transact / 2 call / 3 terms / [max_steps, is_for_member] a part of a proof
//!   goal   = tstr (Prolog text) / bstr (a term)
//!   once   = [session, seq, acked]
//!   limits = [is_visitor, is_for_agent, ? is_for_rebuild, ? (is_read_only, tells_reads)]
//!            only if one is true; a node that does not know them refuses the goal
//!   secrets = bstr                          a list of the secret arguments, each arg(Name, Arity, N)
//! event    = [0, text, [* [name, text, bstr / null]], [* residual], bstr / null]      an answer
//!          / [1, bstr]                             output of the goal
//!          / [2]                                   the goal waits; any byte requests more answers
//!          / [3, succeeded, more, index, stale_ms / null]
//!          / [4, text, bstr / null]                the goal threw
//!          / [5, code, message, id / null]         the goal could not be solved
//!          / [6, [* answer]]                       answers, as in the first event without its 0
//! remark   = [7, 0]                                 the agent had events up to at_least left to handle
//!          / [7, 1]                                 something was refused because a rebuild calls
//!          / sources                                what the answers so far depend on: see `sources.rs`
//! control  = h'01' more answers / h'02' no more   from the client, while its goal is solved
//! ```
//!
//! The caller is the agent that calls. Before each message is its length: four bytes, big-endian. The membership proofs show
//! which spaces the sender is in. The agent is in one of these, and so are those that the goal calls and sends to.
//!
//! The only answer for a part of a proof has an encoded
//! [`Explanation`](synod_prolog::frame::Explanation) as its term.

use synod_api::{Code, ErrorBody, Once, error};
use synod_engine_client::goal::SideEvent;
use synod_prolog::frame::{Answer, Binding, GoalKind, GoalText, ProofReader};
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};

const VERSION: u64 = 1;
/// Bytes of one request or event, at most.
pub const MAX_BYTES: usize = 16 << 20;
/// Membership proofs in one request, at most.
pub const MAX_MEMBERSHIP_PROOFS: usize = 256;
/// A message with more bytes than this takes no further answer.
const ANSWERS_BYTES: usize = 64 << 10;
/// Bindings or residual goals of one answer, or answers of one message, at most.
const MAX_PARTS: usize = 1 << 16;

/// A goal for an agent of another node.
#[derive(Clone, Debug)]
pub struct CallRequest {
    /// Proofs of the spaces that the caller may reach.
    pub membership_proofs: Vec<[u8; 16]>,
    /// The name of the callee.
    pub agent: String,
    /// The space that indexes and sessions in the request are from.
    pub space: Option<[u8; 32]>,
    /// Whether it is a query, a transaction or a call, for example.
    pub kind: GoalKind,
    /// The goal, as text or as a term.
    pub goal: GoalText,
    /// How many answers are sent before the engine waits.
    pub chunk: u32,
    /// The most answers that are wanted.
    pub limit: Option<u64>,
    /// The index that the node must have applied.
    pub at_least: u64,
    /// The index of the past facts that the goal is about.
    pub as_of: Option<u64>,
    /// The session and number that make a transaction idempotent.
    pub once: Option<Once>,
    /// Within how many calls of other agents it is made.
    pub depth: u32,
    /// The agent that calls; empty if it is a client.
    pub caller: String,
    /// Whether a client with a token has written the goal.
    pub is_visitor: bool,
    /// Whether the goal may reach no other agent.
    pub is_for_agent: bool,
    /// Whether a rebuild has called the goal, so that it may change nothing.
    pub is_for_rebuild: bool,
    /// Whether it may change nothing for another reason.
    pub is_read_only: bool,
    /// Whether a live goal has called it, which needs its sources.
    pub tells_reads: bool,
    /// The arguments that are secret; empty if the caller has no secret input.
    pub secrets: Vec<u8>,
}

impl CallRequest {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        let membership_proofs =
            &self.membership_proofs[..self.membership_proofs.len().min(MAX_MEMBERSHIP_PROOFS)];
        let limits = [
            self.is_visitor,
            self.is_for_agent,
            self.is_for_rebuild,
            self.is_read_only,
            self.tells_reads,
        ];
        let has_secrets = !self.secrets.is_empty();
        let has_limits = has_secrets || limits.contains(&true);
        let has_caller = has_limits || !self.caller.is_empty();
        w.array(12 + usize::from(has_caller) + usize::from(has_limits) + usize::from(has_secrets))
            .uint(VERSION)
            .array(membership_proofs.len());
        for proof in membership_proofs {
            w.bytes(proof);
        }
        w.text(&self.agent);
        match &self.space {
            Some(space) => w.bytes(space),
            None => w.null(),
        };
        match &self.kind {
            // Live goals and explanations are solved where they are asked.
            GoalKind::Query
            | GoalKind::Live
            | GoalKind::Why { .. }
            | GoalKind::Trace { .. }
            | GoalKind::Locate { .. } => w.uint(0),
            GoalKind::Transact => w.uint(1),
            GoalKind::Call => w.uint(2),
            GoalKind::Terms => w.uint(3),
            // The owner of this node is only a member to the other one.
            GoalKind::Part { max_steps, reader } => {
                w.array(2).uint((*max_steps).into()).bool(*reader != ProofReader::Visitor)
            }
        };
        match &self.goal {
            GoalText::Text { text } => w.text(text),
            GoalText::Term { term } => w.bytes(term),
            // These go to other members as requests of the API.
            GoalText::Typed { .. } => w.null(),
        };
        w.uint(self.chunk.into());
        write_optional(&mut w, self.limit);
        w.uint(self.at_least);
        write_optional(&mut w, self.as_of);
        match self.once {
            Some(Once { session, seq, acked, .. }) => {
                w.array(3).uint(session).uint(seq).uint(acked);
            }
            None => drop(w.null()),
        }
        w.uint(self.depth.into());
        if has_caller {
            w.text(&self.caller);
        }
        if has_limits {
            let len = match limits {
                [.., false, false, false] => 2,
                [.., false, false] => 3,
                _ => 5,
            };
            w.array(len);
            for limit in &limits[..len] {
                w.bool(*limit);
            }
        }
        if has_secrets {
            w.bytes(&self.secrets);
        }
        w.into_vec()
    }

    /// Reads a request.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        let len = r.array()?;
        if !matches!(len, 12..=15) || r.uint()? != VERSION {
            return Err(r.invalid("an unsupported request version"));
        }
        let of = array(&mut r, MAX_MEMBERSHIP_PROOFS, "tokens")?;
        let membership_proofs = (0..of).map(|_| r.fixed()).collect::<Result<_, _>>()?;
        let agent = r.text()?.to_owned();
        let space = if r.null() { None } else { Some(r.fixed()?) };
        let kind = read_kind(&mut r)?;
        // The major type tells a text from bytes.
        let goal = match r.rest().first().map(|head| head >> 5) {
            Some(3) => GoalText::Text { text: r.text()?.to_owned() },
            _ => GoalText::Term { term: r.bytes()?.to_vec() },
        };
        let (chunk, limit, at_least) = (r.uint32()?, read_optional(&mut r)?, r.uint()?);
        let as_of = read_optional(&mut r)?;
        let once = match r.null() {
            true => None,
            false => {
                r.array_of(3)?;
                Some(Once { session: r.uint()?, seq: r.uint()?, acked: r.uint()?, proof: None })
            }
        };
        let depth = r.uint32()?;
        let caller = if len >= 13 { r.text()?.to_owned() } else { String::new() };
        let mut limits = [false; 5];
        if len >= 14 {
            let len @ (2 | 3 | 5) = r.array()? else {
                return Err(r.invalid("limits that this node does not know"));
            };
            for limit in &mut limits[..len] {
                *limit = r.bool()?;
            }
        }
        let [is_visitor, is_for_agent, is_for_rebuild, is_read_only, tells_reads] = limits;
        let secrets = if len == 15 { r.bytes()?.to_vec() } else { Vec::new() };
        r.end()?;
        Ok(Self {
            membership_proofs,
            agent,
            space,
            kind,
            goal,
            chunk,
            limit,
            at_least,
            as_of,
            once,
            depth,
            caller,
            is_visitor,
            is_for_agent,
            is_for_rebuild,
            is_read_only,
            tells_reads,
            secrets,
        })
    }
}

fn read_kind(r: &mut Reader<'_>) -> Result<GoalKind, Error> {
    if r.clone().array().is_ok() {
        r.array_of(2)?;
        let max_steps = r.uint32()?;
        let reader = if r.bool()? { ProofReader::Member } else { ProofReader::Visitor };
        return Ok(GoalKind::Part { max_steps, reader });
    }
    match r.uint()? {
        0 => Ok(GoalKind::Query),
        1 => Ok(GoalKind::Transact),
        2 => Ok(GoalKind::Call),
        3 => Ok(GoalKind::Terms),
        _ => Err(r.invalid("no such kind of goal")),
    }
}

/// Encodes an event. Many answers are several messages.
pub fn encode(event: &SideEvent) -> Vec<Vec<u8>> {
    match event {
        SideEvent::Answers(answers) => encode_answers(answers),
        SideEvent::End { answers, .. } => {
            let mut messages = encode_answers(answers);
            messages.push(encode_one(event));
            messages
        }
        _ => vec![encode_one(event)],
    }
}

fn encode_answers(answers: &[Answer]) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    if let [answer] = answers {
        let mut w = Writer::new();
        w.array(5).uint(0);
        write_answer(&mut w, answer);
        return vec![w.into_vec()];
    }
    let (mut encoded, mut count) = (Writer::new(), 0);
    for (n, answer) in answers.iter().enumerate() {
        encoded.array(4);
        write_answer(&mut encoded, answer);
        count += 1;
        if n + 1 == answers.len() || encoded.as_slice().len() > ANSWERS_BYTES {
            let mut w = Writer::new();
            w.array(2).uint(6).array(count);
            let mut message = w.into_vec();
            message.append(&mut std::mem::take(&mut encoded).into_vec());
            messages.push(message);
            count = 0;
        }
    }
    messages
}

fn write_answer(w: &mut Writer, Answer { text, bindings, residuals, term }: &Answer) {
    w.text(text).array(bindings.len());
    for binding in bindings {
        w.array(3).text(&binding.name).text(&binding.text);
        write_optional_bytes(w, binding.term.as_deref());
    }
    w.array(residuals.len());
    for residual in residuals {
        w.text(residual);
    }
    write_optional_bytes(w, term.as_deref());
}

/// What the node that asks is to know about a goal. It comes before the events that it concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remark {
    /// The agent's handlers have not reached the index that the goal names.
    AgentBehind = 0,
    /// A call of a rebuild has tried to write.
    RebuildRefused = 1,
}

impl Remark {
    /// Returns it as a message of the stream.
    pub fn encode(self) -> [u8; 3] {
        [0x82, 7, self as u8]
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        [Self::AgentBehind, Self::RebuildRefused].into_iter().find(|it| it.encode() == bytes)
    }
}

/// Whether an event is the last of its goal.
pub fn is_last(event: &[u8]) -> bool {
    matches!(event, [_, 3..=5, ..])
}

fn encode_one(event: &SideEvent) -> Vec<u8> {
    let mut w = Writer::new();
    match event {
        // Encoded above.
        SideEvent::Answers(_) => {}
        SideEvent::Output(bytes) => drop(w.array(2).uint(1).bytes(bytes)),
        SideEvent::More => drop(w.array(1).uint(2)),
        SideEvent::End { succeeded, more, index, stale_ms, answers: _ } => {
            w.array(5).uint(3).bool(*succeeded).bool(*more).uint(*index);
            write_optional(&mut w, *stale_ms);
        }
        SideEvent::Threw { text, term } => {
            w.array(3).uint(4).text(text);
            write_optional_bytes(&mut w, term.as_deref());
        }
        SideEvent::Failed(ErrorBody { code, message, id, .. }) => {
            w.array(4).uint(5).text(code.as_str()).text(message);
            match id {
                Some(id) => w.text(id),
                None => w.null(),
            };
        }
    }
    w.into_vec()
}

/// Decodes an event.
pub(crate) fn decode(bytes: &[u8]) -> Result<SideEvent, Error> {
    let mut r = Reader::new(bytes);
    let len = r.array()?;
    let event = match (r.uint()?, len) {
        (0, 5) => SideEvent::Answers(vec![answer(&mut r)?]),
        (6, 2) => {
            let of = array(&mut r, MAX_PARTS, "answers")?;
            let answer = |_| r.array_of(4).and_then(|()| answer(&mut r));
            SideEvent::Answers((0..of).map(answer).collect::<Result<_, _>>()?)
        }
        (1, 2) => SideEvent::Output(r.bytes()?.to_vec()),
        (2, 1) => SideEvent::More,
        (3, 5) => {
            let (succeeded, more, index) = (r.bool()?, r.bool()?, r.uint()?);
            SideEvent::End {
                answers: Vec::new(),
                succeeded,
                more,
                index,
                stale_ms: read_optional(&mut r)?,
            }
        }
        (4, 3) => {
            SideEvent::Threw { text: r.text()?.to_owned(), term: read_optional_bytes(&mut r)? }
        }
        (5, 4) => {
            let (code, message) = (r.text()?, r.text()?.to_owned());
            let id = if r.null() { None } else { Some(r.text()?.to_owned()) };
            // A code that this node does not know is replaced by a known one.
            let code = Code::named(code).unwrap_or(Code::Engine);
            let mut body = error(code, message);
            body.id = id;
            SideEvent::Failed(body)
        }
        _ => return Err(r.invalid("no such event")),
    };
    r.end()?;
    Ok(event)
}

fn answer(r: &mut Reader<'_>) -> Result<Answer, Error> {
    let text = r.text()?.to_owned();
    let of = array(r, MAX_PARTS, "bindings")?;
    let bindings = (0..of).map(|_| binding(r)).collect::<Result<_, _>>()?;
    let of = array(r, MAX_PARTS, "residual goals")?;
    let residuals = (0..of).map(|_| r.text().map(str::to_owned)).collect::<Result<_, _>>()?;
    Ok(Answer { text, bindings, residuals, term: read_optional_bytes(r)? })
}

fn binding(r: &mut Reader<'_>) -> Result<Binding, Error> {
    r.array_of(3)?;
    let (name, text) = (r.text()?.to_owned(), r.text()?.to_owned());
    Ok(Binding { name, text, term: read_optional_bytes(r)? })
}

fn write_optional(w: &mut Writer, n: Option<u64>) {
    match n {
        Some(n) => w.uint(n),
        None => w.null(),
    };
}

fn write_optional_bytes(w: &mut Writer, bytes: Option<&[u8]>) {
    match bytes {
        Some(bytes) => w.bytes(bytes),
        None => w.null(),
    };
}

fn read_optional(r: &mut Reader<'_>) -> Result<Option<u64>, Error> {
    if r.null() { Ok(None) } else { r.uint().map(Some) }
}

fn read_optional_bytes(r: &mut Reader<'_>) -> Result<Option<Vec<u8>>, Error> {
    if r.null() { Ok(None) } else { r.bytes().map(|bytes| Some(bytes.to_vec())) }
}

pub(super) fn array(r: &mut Reader<'_>, bound: usize, of: &'static str) -> Result<usize, Error> {
    let len = r.array()?;
    if len > bound { Err(r.error(ErrorKind::TooMany { bound, of })) } else { Ok(len) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_api::hex::hex;

    fn request(goal: GoalText) -> CallRequest {
        CallRequest {
            membership_proofs: vec![[1; 16]],
            agent: "bank".to_owned(),
            space: None,
            kind: GoalKind::Call,
            goal,
            chunk: 16,
            limit: Some(3),
            at_least: 9,
            as_of: None,
            once: Some(Once { session: 1, seq: 2, acked: 0, proof: None }),
            depth: 1,
            caller: String::new(),
            is_visitor: false,
            is_for_agent: false,
            is_for_rebuild: false,
            is_read_only: false,
            tells_reads: false,
            secrets: Vec::new(),
        }
    }

    fn events() -> Vec<SideEvent> {
        let bound = Binding { name: "X".into(), text: "1".into(), term: Some(vec![1]) };
        vec![
            SideEvent::Answers(vec![Answer {
                text: "X = 1".into(),
                bindings: vec![bound],
                residuals: vec!["dif(Y,2)".into()],
                term: None,
            }]),
            SideEvent::Output(b"hi".to_vec()),
            SideEvent::More,
            SideEvent::End {
                answers: Vec::new(),
                succeeded: true,
                more: false,
                index: 7,
                stale_ms: Some(300),
            },
            SideEvent::Threw { text: "a".into(), term: Some(vec![2]) },
            SideEvent::Failed(error(Code::Busy, "later")),
        ]
    }

    #[test]
    fn questions_and_events_have_these_bytes() {
        let asked = request(GoalText::Text { text: "p(X)".into() }).encode();
        let sent = events().iter().map(|event| hex(&encode(event).concat())).collect::<Vec<_>>();
        assert_eq!((hex(&asked).as_str(), sent.join(" ").as_str()), GOLDEN);
    }

    const GOLDEN: (&str, &str) = (
        "8c018150010101010101010101010101010101016462616e6bf6026470285829100309f68301020001",
        "85006558203d20318183615861314101816864696628592c3229f6 8201426869 8102 8503f5f40719012c \
         830461614102 84056462757379656c61746572f6",
    );

    #[test]
    fn a_part_of_a_proof_has_these_bytes() {
        use synod_prolog::frame::{Explanation, Port, Step, StepKind, StoredFact, Verdict};
        let fact = Some(StoredFact { index: 7, n: 1, is_as_stored: true });
        let steps = vec![Step { fact, ..Step::new(StepKind::Fact, Port::Exit, "p".into()) }];
        let part = Explanation { verdict: Verdict::True, steps, incomplete: None };
        assert_eq!(hex(&part.encode()), "838100818900810281016170606000830701f5f4f6");
    }

    #[test]
    fn what_was_written_is_read() {
        for goal in [GoalText::Text { text: "p".into() }, GoalText::Term { term: vec![1, 2] }] {
            let asked = request(goal);
            for asked in [
                CallRequest { caller: "shop".to_owned(), ..asked.clone() },
                CallRequest { is_visitor: true, ..asked.clone() },
                CallRequest { is_for_agent: true, ..asked.clone() },
                CallRequest { is_for_rebuild: true, ..asked.clone() },
                CallRequest { is_read_only: true, ..asked.clone() },
                CallRequest { tells_reads: true, ..asked.clone() },
                CallRequest { secrets: vec![0x80], ..asked.clone() },
                CallRequest {
                    kind: GoalKind::Part { max_steps: 9, reader: ProofReader::Member },
                    ..asked.clone()
                },
                asked,
            ] {
                let read = CallRequest::decode(&asked.encode()).unwrap();
                assert_eq!(format!("{read:?}"), format!("{asked:?}"));
            }
        }
        for event in events() {
            let bytes = encode(&event).concat();
            assert_eq!(format!("{:?}", decode(&bytes).unwrap()), format!("{event:?}"));
            assert!((0..bytes.len()).all(|cut| decode(&bytes[..cut]).is_err()));
            assert!(decode(&[bytes, vec![0]].concat()).is_err());
        }
    }

    #[test]
    fn a_code_that_is_not_known_here_stands_for_a_failure() {
        let news = ErrorBody { code: Code::Other("news".into()), ..error(Code::Busy, "later") };
        let bytes = encode(&SideEvent::Failed(news)).concat();
        let SideEvent::Failed(body) = decode(&bytes).unwrap() else { panic!("{bytes:?}") };
        assert_eq!((body.code, &*body.message), (Code::Engine, "later"));
    }

    #[test]
    fn many_answers_are_few_messages() {
        let answer = |n: usize| Answer {
            text: format!("{n}{}", "x".repeat(1000)),
            bindings: Vec::new(),
            residuals: Vec::new(),
            term: None,
        };
        let all = SideEvent::Answers((0..200).map(answer).collect());
        let texts = |messages: &[Vec<u8>]| -> Vec<String> {
            let answers = messages.iter().flat_map(|message| match decode(message).unwrap() {
                SideEvent::Answers(answers) => answers,
                other => panic!("{other:?}"),
            });
            answers.map(|answer| answer.text).collect()
        };
        let few = encode(&all);
        assert_eq!(few.len(), 4);
        assert_eq!(texts(&few), Vec::from_iter((0..200).map(|n| answer(n).text)));
        assert!(
            events()
                .iter()
                .flat_map(encode)
                .map(|m| is_last(&m))
                .eq([false, false, false, true, true, true])
        );
    }

    proptest! {
        #[test]
        fn no_bytes_are_too_much(bytes: Vec<u8>) {
            drop(CallRequest::decode(&bytes));
            drop(decode(&bytes));
        }
    }
}
