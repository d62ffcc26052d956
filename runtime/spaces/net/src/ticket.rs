//! Tickets: all that a node needs to join a space, in one word.
//!
//! ```text
//! synod-ticket:BASE32 of [1, space: bstr .size 32, name, secret: bstr .size 16, peer: bstr,
//!                         [* address: tstr], network: tstr / null]
//! ```

use data_encoding::BASE32_NOPAD;
use synod_term::cbor::{Error, Reader, Writer};

const PREFIX: &str = "synod-ticket:";
const VERSION: u64 = 1;
/// The maximum number of addresses in a ticket.
pub const MAX_ADDRESSES: usize = 16;
const MAX_TEXT_BYTES: usize = 8 << 10;

/// An invitation to a space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// The space's id.
    pub space: [u8; 32],
    /// The space's name on the node that issued the ticket.
    pub name: String,
    /// The secret that admits a node. The log holds only its hash.
    pub secret: [u8; 16],
    /// A member's id in the network.
    pub peer: Vec<u8>,
    /// That member's addresses.
    pub addresses: Vec<String>,
    /// The fingerprint of the private network's key, if the network is private.
    pub network: Option<String>,
}

impl Ticket {
    /// The hash of the secret, by which the log names the ticket.
    pub fn hash(&self) -> [u8; 32] {
        *blake3::hash(&self.secret).as_bytes()
    }

    /// Returns the ticket as text.
    pub fn to_text(&self) -> String {
        let mut w = Writer::new();
        w.array(7).uint(VERSION).bytes(&self.space).text(&self.name).bytes(&self.secret);
        w.bytes(&self.peer).array(self.addresses.len());
        for address in &self.addresses {
            w.text(address);
        }
        match &self.network {
            Some(network) => w.text(network),
            None => w.null(),
        };
        PREFIX.to_owned() + &BASE32_NOPAD.encode(w.as_slice()).to_lowercase()
    }

    /// Parses a ticket's text.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let Some(word) = text.strip_prefix(PREFIX) else {
            return Err(format!("a ticket begins with {PREFIX}; `synod space ticket` prints one"));
        };
        if word.len() > MAX_TEXT_BYTES {
            return Err("it is longer than a ticket can be".to_owned());
        }
        let bytes = BASE32_NOPAD.decode(word.to_uppercase().as_bytes());
        let bytes = bytes.map_err(|_| "a part of it is missing or changed".to_owned())?;
        Self::decode(&bytes).map_err(|e| format!("it cannot be read ({e}): ask for another"))
    }

    fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(7)?;
        if r.uint()? != VERSION {
            return Err(r.invalid("another version of tickets"));
        }
        let (space, name, secret) = (r.fixed()?, r.text()?.to_owned(), r.fixed()?);
        let peer = r.bytes()?.to_vec();
        let len = r.array()?;
        if len > MAX_ADDRESSES {
            return Err(r.invalid("too many addresses"));
        }
        let texts = (0..len).map(|_| r.text().map(str::to_owned));
        let addresses = texts.collect::<Result<_, _>>()?;
        let network = if r.null() { None } else { Some(r.text()?.to_owned()) };
        r.end()?;
        Ok(Self { space, name, secret, peer, addresses, network })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_comes_back_from_its_text_and_from_no_other() {
        let ticket = Ticket {
            space: [3; 32],
            name: "bank".to_owned(),
            secret: [4; 16],
            peer: vec![0, 36, 8, 1],
            addresses: vec!["/ip4/192.0.2.1/tcp/4001".to_owned()],
            network: None,
        };
        let text = ticket.to_text();
        assert_eq!(Ticket::parse(&format!(" {text}\n")), Ok(ticket.clone()));
        let private = Ticket { network: Some("abc".to_owned()), ..ticket };
        assert_eq!(Ticket::parse(&private.to_text()), Ok(private));
        for (text, wrong) in [
            ("bank", "begins with"),
            (&text[..text.len() - 3], "missing or changed"),
            (&text[..PREFIX.len() + 8], "cannot be read"),
            ("synod-ticket:!!", "missing or changed"),
        ] {
            let error = Ticket::parse(text).unwrap_err();
            assert!(error.contains(wrong), "{text}: {error}");
        }
    }
}
