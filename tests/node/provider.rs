//! A payment provider on loopback, whose answers a test decides.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Instant;

/// A request without a body.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) path: String,
    /// Its idempotency key.
    pub(crate) key: String,
    pub(crate) at: Instant,
}

pub(crate) struct Provider {
    /// Its host and port.
    pub(crate) place: String,
    calls: Arc<Mutex<Vec<Call>>>,
    is_holding: Arc<(Mutex<bool>, Condvar)>,
}

impl Provider {
    /// `answer` gets all calls so far, of which the last is to be answered. It returns the status, and perhaps header lines.
    pub(crate) fn new(answer: fn(&[Call]) -> &'static str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let place = listener.local_addr().unwrap().to_string();
        let new = Self { place, calls: Arc::default(), is_holding: Arc::default() };
        let (calls, is_holding) = (Arc::clone(&new.calls), Arc::clone(&new.is_holding));
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
                let Some(path) = head.first().and_then(|it| it.split(' ').nth(1)) else { continue };
                let key = head.iter().find_map(|it| it.strip_prefix("Idempotency-Key: "));
                let (path, key) = (path.to_owned(), key.unwrap_or_default().to_owned());
                let mut calls = calls.lock().unwrap();
                calls.push(Call { path, key, at: Instant::now() });
                let (answer, is_holding) = (answer(&calls), Arc::clone(&is_holding));
                std::thread::spawn(move || {
                    drop(is_holding.1.wait_while(is_holding.0.lock().unwrap(), |it| *it));
                    let end = "Content-Length: 0\r\nConnection: close";
                    drop(write!(stream, "HTTP/1.1 {answer}\r\n{end}\r\n\r\n"));
                });
            }
        });
        new
    }

    /// Holds its answers back, or sends them.
    pub(crate) fn hold(&self, is_holding: bool) {
        *self.is_holding.0.lock().unwrap() = is_holding;
        self.is_holding.1.notify_all();
    }

    /// Returns the calls whose paths begin so.
    pub(crate) fn calls(&self, path: &str) -> Vec<Call> {
        self.calls.lock().unwrap().iter().filter(|it| it.path.starts_with(path)).cloned().collect()
    }

    /// Returns how many different keys they have.
    pub(crate) fn keys(&self, path: &str) -> usize {
        self.calls(path).into_iter().map(|it| it.key).collect::<BTreeSet<_>>().len()
    }
}
