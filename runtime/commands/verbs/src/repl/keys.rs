//! Single keys from a terminal in non-canonical mode: without echo, and with signal keys as bytes.

use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr,
};
use std::io::{self, stdin};

/// The meaning of a key after an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Key {
    /// Show the next answer.
    Next,
    /// Show all answers.
    All,
    /// Show answers up to the next multiple of five.
    Five,
    /// Show no further answer.
    Stop,
    /// Show the keys.
    Help,
}

/// Reads keys from the terminal. Dropping it restores the terminal's attributes.
pub(super) struct KeyReader(Termios);

impl KeyReader {
    pub(super) fn new() -> io::Result<Self> {
        let saved = tcgetattr(stdin())?;
        let mut raw = saved.clone();
        raw.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG);
        raw.special_codes[SpecialCodeIndex::VMIN] = 1;
        raw.special_codes[SpecialCodeIndex::VTIME] = 0;
        tcsetattr(stdin(), OptionalActions::Now, &raw)?;
        Ok(Self(saved))
    }

    /// Blocks until a known key is pressed.
    pub(super) fn next(&self) -> io::Result<Key> {
        loop {
            let mut byte = [0];
            // Not through std's buffer, which would take input that the line editor has to read.
            match rustix::io::read(stdin(), &mut byte) {
                Ok(0) => return Ok(Key::Stop),
                Ok(_) => {
                    if let Some(key) = key_of(byte[0]) {
                        return Ok(key);
                    }
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl Drop for KeyReader {
    fn drop(&mut self) {
        // Fails only if the terminal is gone.
        let _ = tcsetattr(stdin(), OptionalActions::Now, &self.0);
    }
}

/// The keys of Scryer's toplevel; Ctrl-C and Ctrl-D stop too.
fn key_of(byte: u8) -> Option<Key> {
    match byte {
        b';' | b' ' | b'n' => Some(Key::Next),
        b'a' => Some(Key::All),
        b'f' => Some(Key::Five),
        b'.' | b'\n' | b'\r' | 3 | 4 => Some(Key::Stop),
        b'h' | b'?' => Some(Key::Help),
        _ => None,
    }
}
