//! Writing on a separate thread.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

/// The maximum number of pieces in the queue.
const MAX_QUEUED: usize = 4;

/// A queue of pieces that a thread writes. If it is dropped before it is finished, the remaining pieces are not
/// written, and `drop` waits for the current one.
#[derive(Debug)]
pub struct Spool<W> {
    pieces: Option<SyncSender<Vec<u8>>>,
    /// Buffers of pieces that were written, for reuse. Allocating new ones would take longer than writing.
    used: Receiver<Vec<u8>>,
    thread: Option<JoinHandle<io::Result<W>>>,
    is_cancelled: Arc<AtomicBool>,
}

impl<W: Write + Send + 'static> Spool<W> {
    /// Starts a thread that writes to `to`.
    pub fn start(to: W) -> io::Result<Self> {
        let (sender, pieces) = sync_channel(MAX_QUEUED);
        let (back, used) = sync_channel(MAX_QUEUED);
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let cancelled = Arc::clone(&is_cancelled);
        let thread = thread::Builder::new().name("writing".into());
        let thread = thread.spawn(move || write_all(to, &pieces, &back, &cancelled))?;
        Ok(Self { pieces: Some(sender), used, thread: Some(thread), is_cancelled })
    }

    /// Queues a piece, and waits if the queue is full. An error may be that of an earlier piece; nothing can be written
    /// after it.
    pub fn write(&mut self, piece: Vec<u8>) -> io::Result<()> {
        let is_taken = self.pieces.as_ref().is_some_and(|pieces| pieces.send(piece).is_ok());
        if is_taken { Ok(()) } else { self.end().and(Err(ended())) }
    }

    /// Returns an empty buffer, if possible that of a piece that was written.
    pub fn spare(&self) -> Vec<u8> {
        let mut spare = self.used.try_recv().unwrap_or_default();
        spare.clear();
        spare
    }

    /// Waits until everything is written, and returns the writer.
    pub fn finish(mut self) -> io::Result<W> {
        self.end()
    }

    fn end(&mut self) -> io::Result<W> {
        self.pieces = None;
        match self.thread.take().map(JoinHandle::join) {
            Some(Ok(result)) => result,
            Some(Err(_)) => Err(io::Error::other("the thread that writes panicked")),
            None => Err(ended()),
        }
    }
}

impl<W> Drop for Spool<W> {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
        self.pieces = None;
        if let Some(thread) = self.thread.take() {
            // The result is not needed.
            drop(thread.join());
        }
    }
}

fn write_all<W: Write>(
    mut to: W,
    pieces: &Receiver<Vec<u8>>,
    back: &SyncSender<Vec<u8>>,
    is_cancelled: &AtomicBool,
) -> io::Result<W> {
    for piece in pieces {
        if is_cancelled.load(Ordering::Relaxed) {
            break;
        }
        to.write_all(&piece)?;
        // If enough buffers are waiting, this one is not needed.
        drop(back.try_send(piece));
    }
    to.flush()?;
    Ok(to)
}

fn ended() -> io::Error {
    io::Error::other("writing has ended with an error before")
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use std::sync::mpsc::Sender;

    fn piece(n: usize) -> Vec<u8> {
        n.to_string().into()
    }

    #[test]
    fn all_is_written_in_order_before_it_is_finished() {
        let mut spool = Spool::start(Vec::new()).unwrap();
        for n in 0..1000 {
            let mut buffer = spool.spare();
            assert!(buffer.is_empty());
            buffer.extend(piece(n));
            spool.write(buffer).unwrap();
        }
        let all: String = (0..1000).map(|n| n.to_string()).collect();
        assert_eq!(spool.finish().unwrap(), all.as_bytes());
    }

    /// A disk that is full after some pieces.
    struct Full(usize);

    impl Write for Full {
        fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
            if self.0 == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.0 -= 1;
            Ok(piece.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn an_error_ends_it_whenever_it_is_asked_and_nobody_waits_for_ever() {
        for pieces in [3, 4, 100] {
            let mut spool = Spool::start(Full(2)).unwrap();
            let errors: Vec<_> = (0..pieces).filter_map(|n| spool.write(piece(n)).err()).collect();
            let kinds: Vec<_> = errors.iter().map(io::Error::kind).collect();
            let first = kinds.first().copied();
            let last = spool.finish().err().map(|e| e.kind());
            assert_eq!(first.or(last), Some(io::ErrorKind::StorageFull), "{pieces}");
            assert!(last.is_some(), "what is not whole is not finished");
        }
    }

    /// A writer that waits for permission before each piece, and stores what it has written.
    struct Slow(Receiver<()>, Arc<Mutex<Vec<u8>>>, Sender<()>);

    impl Write for Slow {
        fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
            self.2.send(()).unwrap();
            self.0.recv().unwrap();
            self.1.lock().extend(piece);
            Ok(piece.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn one_that_is_given_up_writes_no_further_piece() {
        let (go_on, wait) = std::sync::mpsc::channel();
        let (begun, begins) = std::sync::mpsc::channel();
        let written = Arc::new(Mutex::new(Vec::new()));
        let mut spool = Spool::start(Slow(wait, Arc::clone(&written), begun)).unwrap();
        (0..5).for_each(|n| spool.write(piece(n)).unwrap());
        begins.recv().unwrap();
        let is_cancelled = Arc::clone(&spool.is_cancelled);
        let dropped = thread::spawn(move || drop(spool));
        while !is_cancelled.load(Ordering::Relaxed) {
            thread::yield_now();
        }
        // The piece that is being written is completed; the next one would have to wait.
        go_on.send(()).unwrap();
        dropped.join().unwrap();
        assert_eq!(*written.lock(), b"0");
    }
}
