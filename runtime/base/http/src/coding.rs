//! Undoes the compression of a response (RFC 9110, section 8.4). Some servers compress although nobody has asked.

use brotli_decompressor::{BrotliDecoderParameter, Decompressor};
use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use reqwest::header::{CONTENT_ENCODING, CONTENT_LENGTH, HeaderMap};
use reqwest::{Response, StatusCode};
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::fmt::Display;
use std::io::Read;

/// The most codings of one response. Each takes time to undo.
const MAX_CODINGS: usize = 4;
const BROTLI_BUFFER_BYTES: usize = 4096;

/// Why a response has no usable body.
#[derive(Debug)]
pub(crate) enum BodyError {
    TooLarge,
    Undecodable(String),
}

#[derive(Clone, Copy)]
enum Coding {
    Gzip,
    Deflate,
    Brotli,
    Zstd,
}

/// Returns a body without its codings, and has the headers describe that body. The limit applies before and after.
pub(crate) fn decode(
    response: &mut Response,
    mut body: Vec<u8>,
    max_bytes: usize,
) -> Result<Vec<u8>, BodyError> {
    if body.len() > max_bytes {
        return Err(BodyError::TooLarge);
    }
    // A range is cut from the compressed bytes, and an answer to HEAD has none.
    let is_whole = !body.is_empty() && response.status() != StatusCode::PARTIAL_CONTENT;
    let codings = codings(response.headers()).filter(|all| is_whole && !all.is_empty());
    let Some(codings) = codings else { return Ok(body) };
    if codings.len() > MAX_CODINGS {
        return Err(BodyError::Undecodable(format!("more than {MAX_CODINGS} content codings")));
    }
    for coding in codings.into_iter().rev() {
        body = coding.undo(&body, max_bytes)?;
    }
    response.headers_mut().remove(CONTENT_ENCODING);
    if let Some(length) = response.headers_mut().get_mut(CONTENT_LENGTH) {
        *length = body.len().into();
    }
    Ok(body)
}

/// Returns the codings in the order of their use, unless one is unknown. Browsers leave such a body as it is, too: servers
/// put `utf-8` or `none` into this header.
fn codings(headers: &HeaderMap) -> Option<Vec<Coding>> {
    let mut all = Vec::new();
    for value in headers.get_all(CONTENT_ENCODING) {
        for name in value.to_str().ok()?.to_ascii_lowercase().split(',') {
            all.push(match name.trim() {
                "" | "identity" => continue,
                "gzip" | "x-gzip" => Coding::Gzip,
                "deflate" => Coding::Deflate,
                "br" => Coding::Brotli,
                "zstd" => Coding::Zstd,
                _ => return None,
            });
        }
    }
    Some(all)
}

impl Coding {
    fn undo(self, coded: &[u8], max_bytes: usize) -> Result<Vec<u8>, BodyError> {
        let decoder: Box<dyn Read + '_> = match self {
            Self::Gzip => Box::new(MultiGzDecoder::new(coded)),
            Self::Deflate if has_zlib_header(coded) => Box::new(ZlibDecoder::new(coded)),
            // Some servers leave out the header that the standard asks for.
            Self::Deflate => Box::new(DeflateDecoder::new(coded)),
            Self::Brotli => {
                let mut decoder = Decompressor::new(coded, BROTLI_BUFFER_BYTES);
                // This extension is not part of RFC 7932, and lets a few bytes take a gigabyte.
                decoder.set_parameter(BrotliDecoderParameter::BROTLI_DECODER_PARAM_LARGE_WINDOW, 0);
                Box::new(decoder)
            }
            Self::Zstd => return undo_zstd(coded, max_bytes),
        };
        let mut body = Vec::new();
        decoder.take(max_bytes as u64 + 1).read_to_end(&mut body).map_err(|e| self.damaged(e))?;
        if body.len() > max_bytes { Err(BodyError::TooLarge) } else { Ok(body) }
    }

    fn damaged(self, why: impl Display) -> BodyError {
        let name = match self {
            Self::Gzip => "gzip",
            Self::Deflate => "deflate",
            Self::Brotli => "br",
            Self::Zstd => "zstd",
        };
        BodyError::Undecodable(format!("the body is not valid {name}: {why}"))
    }
}

/// RFC 1950, section 2.2.
fn has_zlib_header(coded: &[u8]) -> bool {
    matches!(*coded, [method, flags, ..]
        if method & 0x0f == 8 && u16::from_be_bytes([method, flags]).is_multiple_of(31))
}

/// The library's reader would fill its whole window before the limit is seen, stop after one frame, and skip the checksum.
fn undo_zstd(mut coded: &[u8], max_bytes: usize) -> Result<Vec<u8>, BodyError> {
    let (mut body, mut frame) = (Vec::new(), FrameDecoder::new());
    while !coded.is_empty() {
        match frame.init(&mut coded) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => {
                let rest = coded.get(length as usize..);
                coded = rest.ok_or_else(|| Coding::Zstd.damaged("a frame is cut off"))?;
                continue;
            }
            begun => begun.map_err(|e| Coding::Zstd.damaged(e))?,
        }
        let room = BlockDecodingStrategy::UptoBytes(max_bytes + 1 - body.len());
        frame.decode_blocks(&mut coded, room).map_err(|e| Coding::Zstd.damaged(e))?;
        body.extend(frame.collect().unwrap_or_default());
        if !frame.is_finished() || body.len() > max_bytes {
            return Err(BodyError::TooLarge);
        }
        let stated = frame.get_checksum_from_data();
        if stated.is_some() && stated != frame.get_calculated_checksum() {
            return Err(Coding::Zstd.damaged("its checksum is wrong"));
        }
    }
    Ok(body)
}
