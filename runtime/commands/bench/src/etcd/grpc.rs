//! Writes to etcd and reads from it by gRPC, any number at a time on one connection.
//!
//! A call is an HTTP/2 stream. Its body is a prefix of five bytes and a message, and its trailers hold the status. The
//! messages have at most two fields, so they are encoded here instead of by generated code.

use super::failed;
use crate::clients::{Turns, at_once};
use crate::latency::Load;
use bytes::{BufMut, Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderValue, TE};
use hyper::{Method, Request, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo};
use synod_cli::Failure;
use tokio::net::TcpStream;

/// Number of keys that are written in turn.
pub(crate) const KEYS: u64 = 1_000;
pub(crate) const VALUE_BYTES: usize = 256;

/// A connection to the service `KV`.
#[derive(Clone)]
pub(crate) struct Kv {
    sender: SendRequest<Full<Bytes>>,
    put: Uri,
    range: Uri,
}

impl Kv {
    pub(crate) async fn connect(port: u16) -> Result<Self, Failure> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await.map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        let (sender, connection) =
            handshake(TokioExecutor::new(), TokioIo::new(stream)).await.map_err(failed)?;
        tokio::spawn(connection);
        let uri = |method| format!("http://127.0.0.1:{port}/etcdserverpb.KV/{method}").parse();
        Ok(Self { sender, put: uri("Put").map_err(failed)?, range: uri("Range").map_err(failed)? })
    }

    /// Writes the value of key number `n`.
    pub(crate) async fn put(&mut self, n: u64) -> Result<(), Failure> {
        let request = message(&[format!("key{n}").as_bytes(), &[b'x'; VALUE_BYTES]]);
        self.call(self.put.clone(), request).await.map(drop)
    }

    /// Reads the value of key number `n`; linearizable, which is etcd's default.
    pub(crate) async fn get(&mut self, n: u64) -> Result<(), Failure> {
        let reply = self.call(self.range.clone(), message(&[format!("key{n}").as_bytes()])).await?;
        // Without the value, a reply has only a header of four numbers.
        if reply.len() < VALUE_BYTES {
            return Err(failed(format_args!("key{n} is not there")));
        }
        Ok(())
    }

    async fn call(&mut self, method: Uri, message: Bytes) -> Result<Bytes, Failure> {
        let request = Request::builder()
            .method(Method::POST)
            .uri(method)
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .body(Full::new(message))
            .map_err(failed)?;
        self.sender.ready().await.map_err(failed)?;
        let reply = self.sender.send_request(request).await.map_err(failed)?;
        // If there is no message, the status is in the headers.
        let in_headers = status(reply.headers()).cloned();
        let body = reply.into_body().collect().await.map_err(failed)?;
        let in_trailers = body.trailers().and_then(status).cloned();
        match in_trailers.or(in_headers) {
            Some(status) if status == "0" => Ok(body.to_bytes()),
            Some(status) => Err(failed(format_args!("a call ended with status {status:?}"))),
            None => Err(failed("a call ended without a status")),
        }
    }

    /// Makes `count` writes, `in_flight` at a time.
    pub(crate) async fn run(&self, in_flight: usize, count: u64) -> Result<Load, Failure> {
        let client = |_, mut turns: Turns| {
            let mut puts = self.clone();
            async move {
                while let Some(n) = turns.take() {
                    turns.timed(puts.put(n % KEYS)).await?;
                }
                Ok(turns)
            }
        };
        at_once(in_flight, count, client).await
    }
}

fn status(headers: &HeaderMap) -> Option<&HeaderValue> {
    headers.get("grpc-status")
}

/// Encodes fields from number 1 on as the body of a call. A `RangeRequest` has the key, and a `PutRequest` the value too.
fn message(fields: &[&[u8]]) -> Bytes {
    let mut message = BytesMut::new();
    for (bytes, number) in fields.iter().zip(1..) {
        // Wire type 2: a length, and as many bytes.
        message.put_u8(number << 3 | 2);
        let mut len = bytes.len();
        while len >= 0x80 {
            message.put_u8(len as u8 | 0x80);
            len >>= 7;
        }
        message.put_u8(len as u8);
        message.put_slice(bytes);
    }
    let mut body = BytesMut::with_capacity(message.len() + 5);
    // Not compressed.
    body.put_u8(0);
    body.put_u32(message.len() as u32);
    body.put_slice(&message);
    body.freeze()
}

#[test]
fn a_put_is_written_as_protobuf_does() {
    let body = message(&[b"k1", &[7; 130]]);
    assert_eq!(body[..5], [0, 0, 0, 0, 137]);
    assert_eq!(body[5..12], [0x0a, 2, b'k', b'1', 0x12, 0x82, 1]);
    assert_eq!(body[12..], [7; 130]);
}
