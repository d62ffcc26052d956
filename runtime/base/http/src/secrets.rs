//! Secrets: read from their files into headers, and removed from whatever comes back.

use crate::failure::Failure;
use crate::request::Piece;
use data_encoding::BASE64;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use std::collections::BTreeMap;
use std::{fs, io};
use synod_term::Term;

const MAX_SECRET_BYTES: u64 = 64 << 10;
/// A shorter secret may be within another word by chance, and a shorter part of one anywhere.
const MIN_TOKEN_BYTES: usize = 8;
const REDACTED: &str = "[redacted]";

/// Checks that a file can be the secret of a name. Blocks.
pub fn check_secret(name: &str, file: &str) -> Result<(), String> {
    read(file).map(drop).map_err(|why| format!("the secret {name}: {file}: {why}"))
}

/// Reads the file of a secret. The error never quotes the secret.
pub async fn read_secret(file: String) -> io::Result<String> {
    tokio::task::spawn_blocking(move || read(&file)).await.map_err(io::Error::other).flatten()
}

fn read(file: &str) -> io::Result<String> {
    let refuse = |why: &str| Err(io::Error::other(why));
    let metadata = fs::metadata(file)?;
    if !metadata.is_file() {
        return refuse("it has to be a regular file, since it is read for each request");
    }
    if metadata.len() > MAX_SECRET_BYTES {
        return refuse(&format!("a secret has at most {MAX_SECRET_BYTES} bytes"));
    }
    // Servers drop the white space around a header's value, too.
    let bytes = fs::read(file)?;
    match synod_term::plain_text::decode(&bytes).map_err(io::Error::other)?.trim_ascii() {
        "" => refuse("the file is empty"),
        value if value.contains(char::is_control) => refuse("a secret is one line of text"),
        value => Ok(value.to_owned()),
    }
}

/// The values of the secrets of one request.
#[derive(Default)]
pub(crate) struct Secrets(Vec<String>);

impl Secrets {
    /// Returns headers with their secrets, which are marked as sensitive.
    pub(crate) async fn fill_in(
        &mut self,
        headers: &[(HeaderName, Vec<Piece>)],
        files: &BTreeMap<String, String>,
    ) -> Result<HeaderMap, Failure> {
        let limit =
            || Failure::permanent(Term::structure("resource_error", [Term::atom("http_headers")]));
        let mut all = HeaderMap::new();
        for (name, pieces) in headers {
            let known = self.0.len();
            let text = self.join(pieces, files).await?;
            let mut value = HeaderValue::try_from(text.into_bytes()).map_err(|_| limit())?;
            value.set_sensitive(self.0.len() > known);
            all.try_append(name, value).map_err(|_| limit())?;
        }
        Ok(all)
    }

    async fn join(
        &mut self,
        pieces: &[Piece],
        files: &BTreeMap<String, String>,
    ) -> Result<String, Failure> {
        let mut joined = String::new();
        for piece in pieces {
            match piece {
                Piece::Text(text) => joined += text,
                Piece::Secret(name) => {
                    let value = value_of(name, files).await?;
                    joined += &value;
                    // Of a file with `Bearer TOKEN`, a server would quote the token alone.
                    let token = value.split_once(' ').map(|(_, token)| token.to_owned());
                    self.0.extend(
                        token.filter(|it| it.len() >= MIN_TOKEN_BYTES).into_iter().chain([value]),
                    );
                }
                Piece::Base64(inner) => {
                    let known = self.0.len();
                    let code = BASE64.encode(Box::pin(self.join(inner, files)).await?.as_bytes());
                    joined += &code;
                    if self.0.len() > known {
                        self.0.push(code);
                    }
                }
            }
        }
        Ok(joined)
    }

    pub(crate) fn are_in(&self, text: &str) -> bool {
        (0..text.len()).any(|at| self.length_at(&text.as_bytes()[at..]).is_some())
    }

    pub(crate) fn redact_bytes(&self, mut rest: &[u8]) -> Vec<u8> {
        let mut clean = Vec::with_capacity(rest.len());
        while !rest.is_empty() {
            let is_word =
                |it: Option<&u8>| it.is_some_and(|it| it.is_ascii_alphanumeric() || *it == b'_');
            let is_apart = |len: usize| !is_word(clean.last()) && !is_word(rest.get(len));
            let found =
                self.length_at(rest).filter(|len| *len >= MIN_TOKEN_BYTES || is_apart(*len));
            clean.extend(if found.is_some() { REDACTED.as_bytes() } else { &rest[..1] });
            rest = &rest[found.unwrap_or(1)..];
        }
        clean
    }

    /// Redacts the texts, the keys and the integers of a term.
    pub(crate) fn redact(&self, term: &mut Term) {
        let mut open = if self.0.is_empty() { Vec::new() } else { vec![term] };
        while let Some(term) = open.pop() {
            match term {
                Term::Integer(_) | Term::Big(_) if self.0.contains(&term.to_string()) => {
                    *term = Term::string(REDACTED);
                }
                Term::String(text) | Term::Atom(text) => {
                    *text = String::from_utf8_lossy(&self.redact_bytes(text.as_bytes())).into();
                }
                Term::List(parts) | Term::Compound(_, parts) => open.extend(parts),
                _ => {}
            }
        }
    }

    /// Returns the length of the longest secret that a text begins with, plainly or with escapes.
    fn length_at(&self, text: &[u8]) -> Option<usize> {
        let length = |secret: &String| match text.starts_with(secret.as_bytes()) {
            true => Some(secret.len()),
            false => secret.bytes().try_fold(0, |at, byte| Some(at + spelled(byte, &text[at..])?)),
        };
        self.0.iter().filter_map(length).max()
    }
}

/// Returns the length of a byte at the beginning of a text, where it may be escaped as in a URL, JSON or HTML.
fn spelled(byte: u8, text: &[u8]) -> Option<usize> {
    let digit = |c: &u8| char::from(*c).to_digit(16);
    let wanted = Some((u32::from(byte >> 4), u32::from(byte & 15)));
    let is_code = |high, low| digit(high).zip(digit(low)) == wanted;
    match text {
        [b'%', high, low, ..] if is_code(high, low) => Some(3),
        [b'\\', b'u', b'0', b'0', high, low, ..] if is_code(high, low) => Some(6),
        [b'&', b'#', b'x', high, low, b';', ..] if is_code(high, low) => Some(6),
        [b'\\', c @ (b'/' | b'"' | b'\\'), ..] if *c == byte => Some(2),
        [b'&', b'a', b'm', b'p', b';', ..] if byte == b'&' => Some(5),
        [c, ..] if *c == byte => Some(1),
        _ => None,
    }
}

async fn value_of(name: &str, files: &BTreeMap<String, String>) -> Result<String, Failure> {
    let Some(file) = files.get(name).cloned() else {
        let text = format!("the agent has no secret {name}: run it with --secret {name}=@FILE");
        return Err(Failure::not_allowed(&text));
    };
    // The file may be in the middle of a rotation.
    read_secret(file).await.map_err(|why| {
        let args = [Term::atom(name), Term::string(why.to_string())];
        Failure::transient(Term::structure("unreadable_secret", args))
    })
}
