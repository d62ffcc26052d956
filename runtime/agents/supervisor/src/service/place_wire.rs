//! Encoding of requests to start an agent.
//!
//! ```text
//! request = [1, [* membership_proof: bstr .size 16], space: bstr .size 32, agent, index, options: tstr (JSON)]
//! reply   = [0, tstr (JSON of the agent), bool (whether it was there before)] / [1, code, message]
//! ```

use synod_api::{AgentInfo, AgentOptions, Code, ErrorBody, error};
use synod_term::cbor::{Error, Reader, Writer};

const VERSION: u64 = 1;

/// A request to start an agent whose program is in the log.
pub(super) struct Request {
    pub(super) membership_proofs: Vec<[u8; 16]>,
    pub(super) space: [u8; 32],
    pub(super) agent: String,
    /// The index at which the program was recorded.
    pub(super) index: u64,
    pub(super) options: AgentOptions,
}

pub(super) fn encode(request: &Request) -> Result<Vec<u8>, String> {
    let options = serde_json::to_string(&request.options).map_err(|e| e.to_string())?;
    let mut w = Writer::new();
    w.array(6).uint(VERSION).array(request.membership_proofs.len());
    for proof in &request.membership_proofs {
        w.bytes(proof);
    }
    w.bytes(&request.space).text(&request.agent).uint(request.index).text(&options);
    Ok(w.into_vec())
}

pub(super) fn decode(bytes: &[u8]) -> Result<Request, Error> {
    let mut r = Reader::new(bytes);
    r.array_of(6)?;
    if r.uint()? != VERSION {
        return Err(r.invalid("an unsupported request version"));
    }
    let of = r.array()?;
    if of > synod_remote::wire::MAX_MEMBERSHIP_PROOFS {
        return Err(r.invalid("too many tokens"));
    }
    let membership_proofs = (0..of).map(|_| r.fixed()).collect::<Result<_, _>>()?;
    let (space, agent, index) = (r.fixed()?, r.text()?.to_owned(), r.uint()?);
    let options = serde_json::from_str(r.text()?).map_err(|_| r.invalid("no options"))?;
    r.end()?;
    Ok(Request { membership_proofs, space, agent, index, options })
}

pub(super) fn read_reply(bytes: &[u8]) -> Result<Result<(AgentInfo, bool), ErrorBody>, Error> {
    let mut r = Reader::new(bytes);
    r.array_of(3)?;
    let reply = match r.uint()? {
        0 => {
            let info = serde_json::from_str(r.text()?).map_err(|_| r.invalid("no agent"))?;
            Ok((info, r.bool()?))
        }
        1 => {
            let (code, message) = (r.text()?, r.text()?.to_owned());
            Err(error(Code::named(code).unwrap_or(Code::Engine), message))
        }
        _ => return Err(r.invalid("no such reply")),
    };
    r.end()?;
    Ok(reply)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_comes_back_and_damaged_ones_are_refused() {
        let request = Request {
            membership_proofs: vec![[7; 16]],
            space: [1; 32],
            agent: "bank".to_owned(),
            index: 9,
            options: AgentOptions::default(),
        };
        let bytes = encode(&request).unwrap();
        let read = decode(&bytes).unwrap();
        assert_eq!((read.membership_proofs, read.space, read.index), (vec![[7; 16]], [1; 32], 9));
        assert_eq!((&*read.agent, read.options), ("bank", AgentOptions::default()));
        assert!((0..bytes.len()).all(|cut| decode(&bytes[..cut]).is_err()));
    }
}
