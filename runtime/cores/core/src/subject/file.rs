//! The subjects of a space as the content of a file: their keys, and which terms name them.

use super::declared::Declared;
use super::ring::KeyRing;
use super::seal::Subjects;
use synod_term::cbor::{Error, Reader, Writer};

impl Subjects {
    /// Returns the content of the file.
    pub fn encode(&self) -> Vec<u8> {
        let declared = self.declared.all().map(|(of, arguments)| Declared::fact(of, arguments));
        let declared: Vec<_> = declared.filter_map(|fact| fact.encode().ok()).collect();
        let mut w = Writer::new();
        w.array(2).raw(&self.keys.encode()).array(declared.len());
        for fact in declared {
            w.raw(&fact);
        }
        w.into_vec()
    }

    /// Reads what [`Subjects::encode`] returns.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(2)?;
        let keys = KeyRing::decode(r.item()?)?;
        let mut declared = Declared::default();
        for _ in 0..r.array()? {
            declared.add(r.item()?);
        }
        r.end()?;
        Ok(Self { declared, keys })
    }
}
