//! Compressed responses.

use crate::server::Server;
use crate::{Agent, SECRET, term};
use data_encoding::HEXLOWER;
use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use std::io::Read;
use synod_http::MAX_RESPONSE_BYTES;

const JSON: &[u8] = br#"{"a":1}"#;
/// `JSON` as Node's zlib and the zstd program compress it.
const BROTLI: &str = "0b03807b2261223a317d03";
const ZSTD: &str = "28b52ffd04583900007b2261223a317d488bfc32";
/// 30,000,000 letters.
const LARGE_BROTLI: &str = "cbffff3ff825c2e2b14020f7fe8fffff7ff04b00c4611180eefd1fffffffe0970088c30200ddfbbffc1b4ec22f\
                            01108705003abb49";

fn hex(text: &str) -> Vec<u8> {
    HEXLOWER.decode(text.as_bytes()).unwrap()
}

fn all(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    bytes
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    all(GzEncoder::new(bytes, Compression::fast()))
}

fn serving(coding: &str, body: &[u8]) -> String {
    Server::always(
        &format!("200\nContent-Type: application/json\nContent-Encoding: {coding}"),
        body,
    )
    .url
}

#[tokio::test]
async fn a_compressed_body_is_decoded_whole_or_is_an_error() {
    let agent = Agent::new();
    let zstd = |bytes: &[u8]| compress_to_vec(bytes, CompressionLevel::Fastest);
    for (coding, body) in [
        ("gzip", gzip(JSON)),
        ("X-Gzip", [gzip(&JSON[..3]), gzip(&JSON[3..])].concat()),
        ("deflate", all(ZlibEncoder::new(JSON, Compression::fast()))),
        ("deflate", all(DeflateEncoder::new(JSON, Compression::fast()))),
        ("br", hex(BROTLI)),
        ("zstd", hex(ZSTD)),
        ("zstd", [hex("502a4d180100000000"), zstd(&JSON[..3]), zstd(&JSON[3..])].concat()),
        ("br, identity, gzip", gzip(&hex(BROTLI))),
        ("zstd\nContent-Encoding: gzip", gzip(&hex(ZSTD))),
    ] {
        let options = "[response_headers(['content-encoding', 'content-length'])]";
        let expected = term(r#"response(200, ['content-length'="7"], object([a=1]))"#);
        assert_eq!(agent.call(&serving(coding, &body), options).await, Ok(expected), "{coding}");
        let why = agent.why(&serving(coding, &body[..body.len() - 2]), "[]").await;
        assert!(why.starts_with("undecodable_response(200,"), "{coding}: {why}");
    }
    let changed = serving("zstd", &hex(&ZSTD.replace("3a31", "3a32")));
    assert!(agent.why(&changed, "[]").await.contains("checksum"));
    let secret = gzip(SECRET.as_bytes());
    for (coding, body, options, expected) in [
        ("utf-8", JSON, "[]", "object([a=1])"),
        ("gzip", &[], "[]", "\"\""),
        ("gzip", JSON, "[as(none)]", "\"\""),
        ("gzip", &secret, "[bearer(secret(key))]", "\"[redacted]\""),
    ] {
        let expected = term(&format!("response(200, [], {expected})"));
        assert_eq!(agent.call(&serving(coding, body), options).await, Ok(expected));
    }
    let large = vec![b'a'; MAX_RESPONSE_BYTES + 1];
    for (coding, body) in
        [("gzip", gzip(&large)), ("zstd", zstd(&large)), ("br", hex(LARGE_BROTLI))]
    {
        let why = agent.why(&serving(coding, &body), "[]").await;
        assert_eq!(why, "response_too_large(200,1000000)", "{coding}");
    }
}
