//! A client of the API's WebSocket.

use super::Door;
use crate::world::TIMEOUT;
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

/// A client's end of a WebSocket (RFC 6455).
pub(super) struct Socket(pub(super) BufReader<TcpStream>);

impl Socket {
    pub(super) fn open(door: &Door, token: &str) -> Self {
        Self::ask(&door.at, token, "synod").opened()
    }

    /// Asks for a socket with a protocol, and does not wait for it.
    pub(super) fn ask(at: &str, token: &str, protocol: &str) -> Self {
        let mut socket = TcpStream::connect(at).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let head = format!(
            "GET /v1/live HTTP/1.1\r\nHost: {at}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
             Sec-WebSocket-Protocol: {protocol}, synod-token.{token}\r\n\r\n"
        );
        socket.write_all(head.as_bytes()).unwrap();
        Self(BufReader::new(socket))
    }

    pub(super) fn opened(self) -> Self {
        let Self(mut socket) = self;
        let mut line = String::new();
        socket.read_line(&mut line).unwrap();
        assert!(line.starts_with("HTTP/1.1 101"), "{line}");
        while line != "\r\n" {
            line.clear();
            socket.read_line(&mut line).unwrap();
        }
        Self(socket)
    }

    pub(super) fn send(&mut self, message: &Value) {
        self.send_text(&message.to_string());
    }

    pub(super) fn send_text(&mut self, text: &str) {
        let mut frame = match text.len() {
            len @ ..126 => vec![0x81, 0x80 | len as u8],
            len => [&[0x81, 0xff][..], &(len as u64).to_be_bytes()].concat(),
        };
        // The mask changes nothing.
        frame.extend([0; 4]);
        frame.extend(text.as_bytes());
        self.0.get_mut().write_all(&frame).unwrap();
    }

    /// Returns the next message that is no ping.
    pub(super) fn next(&mut self) -> Value {
        loop {
            let mut head = [0; 2];
            self.0.read_exact(&mut head).unwrap();
            let len = match head[1] {
                126 => {
                    let mut len = [0; 2];
                    self.0.read_exact(&mut len).unwrap();
                    usize::from(u16::from_be_bytes(len))
                }
                len => usize::from(len),
            };
            let mut text = vec![0; len];
            self.0.read_exact(&mut text).unwrap();
            if head[0] == 0x81 {
                return serde_json::from_slice(&text).unwrap();
            }
        }
    }
}
