//! A server on loopback that shows the bytes of its requests.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::spawn;

#[derive(Clone, Default)]
pub(crate) struct Server {
    pub(crate) url: String,
    requests: Arc<Mutex<Vec<String>>>,
    connections: Arc<AtomicUsize>,
}

impl Server {
    pub(crate) fn start(answer: impl Fn(&str) -> Vec<u8> + Clone + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = Self { url, ..Self::default() };
        let shared = server.clone();
        spawn(move || {
            for socket in listener.incoming().flatten() {
                shared.connections.fetch_add(1, Ordering::Relaxed);
                let (server, answer) = (shared.clone(), answer.clone());
                spawn(move || server.serve(&socket, answer));
            }
        });
        server
    }

    pub(crate) fn always(head: &str, body: impl AsRef<[u8]>) -> Self {
        let bytes = response(head, body);
        Self::start(move |_| bytes.clone())
    }

    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    fn serve(&self, mut socket: &TcpStream, answer: impl Fn(&str) -> Vec<u8>) -> Option<()> {
        let mut reader = BufReader::new(socket);
        loop {
            let mut request = String::new();
            while !request.ends_with("\r\n\r\n") {
                reader.read_line(&mut request).ok().filter(|count| *count > 0)?;
            }
            let length = request.lines().find_map(|line| line.strip_prefix("Content-Length: "));
            let length = length.map_or(0, |it| it.parse().unwrap());
            reader.by_ref().take(length).read_to_string(&mut request).ok()?;
            self.requests.lock().unwrap().push(request.clone());
            let bytes = answer(&request);
            socket.write_all(&bytes).ok()?;
            if bytes.starts_with(b"HTTP/1.0") {
                return None;
            }
        }
    }
}

/// `head` has the status, and a line for each header.
pub(crate) fn response(head: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    let head = format!("HTTP/1.1 {head}\nContent-Length: {}\n\n", body.as_ref().len());
    [head.replace('\n', "\r\n").as_bytes(), body.as_ref()].concat()
}
