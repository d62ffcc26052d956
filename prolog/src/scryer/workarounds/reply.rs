//! How the machine receives the reply to a host call: in an environment variable.
//!
//! The machine can read an environment variable in one go (`'$getenv'/2`), and `putenv(3)` makes the caller's own
//! buffer part of the environment. So a reply costs one copy and leaves nothing behind. The machine's input channel
//! would keep every byte that it was ever sent.

use std::ffi::CString;

/// The variable that holds the reply to the current host call.
#[derive(Debug)]
pub(crate) struct ReplyVariable {
    /// `KEY=reply`, ended by a zero byte. The environment points to it.
    buffer: Vec<u8>,
    key: CString,
    prefix: usize,
}

/// A buffer that has grown beyond this is replaced as soon as a smaller one is enough.
const KEPT_BYTES: usize = 1 << 20;

impl ReplyVariable {
    /// Creates the variable `key`.
    pub(crate) fn new(key: &str) -> Self {
        let mut buffer = key.as_bytes().to_vec();
        buffer.extend_from_slice(b"=k\0");
        let mut reply =
            Self { buffer, key: CString::new(key).unwrap_or_default(), prefix: key.len() + 1 };
        reply.publish();
        reply
    }

    /// Sets the reply. `text` must not be empty, and a zero byte would end it.
    pub(crate) fn set(&mut self, text: &str) {
        let bytes = self.prefix + text.len() + 1;
        let capacity = self.buffer.capacity();
        if bytes <= capacity && (capacity <= KEPT_BYTES || bytes > KEPT_BYTES) {
            self.fill(text);
            self.check();
            return;
        }
        let mut buffer = Vec::with_capacity(bytes.next_power_of_two());
        buffer.extend_from_slice(&self.buffer[..self.prefix]);
        // The environment must never point to freed memory, so the old buffer is dropped last.
        let old = std::mem::replace(&mut self.buffer, buffer);
        self.fill(text);
        self.publish();
        drop(old);
    }

    fn fill(&mut self, text: &str) {
        self.buffer.truncate(self.prefix);
        self.buffer.extend_from_slice(text.as_bytes());
        self.buffer.push(0);
    }

    /// Publishes the buffer again if the program has set or unset the variable.
    fn check(&mut self) {
        // SAFETY: `key` is a C string. Once the engine runs, only the machine's thread, which is this one, uses the
        // environment.
        let found = unsafe { libc::getenv(self.key.as_ptr()) };
        if !std::ptr::eq(found.cast_const().cast(), self.buffer[self.prefix..].as_ptr()) {
            self.publish();
        }
    }

    fn publish(&mut self) {
        // SAFETY: the buffer is a C string of the form `KEY=…`, and lives until another one is published in its place.
        // No other thread uses the environment.
        unsafe { libc::putenv(self.buffer.as_mut_ptr().cast()) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_is_what_the_environment_says_at_every_size_and_after_meddling() {
        // Other tests may be threads of this process, and read its environment.
        if std::env::var_os("SYNODT").is_none() {
            let name = std::thread::current().name().unwrap().to_owned();
            let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
            let ran = alone.args(["--exact", &name]).env("SYNODT", "k").output().unwrap();
            let printed = String::from_utf8_lossy(&ran.stdout);
            assert!(printed.contains("ok. 1 passed"), "{printed}");
            return;
        }
        let mut reply = ReplyVariable::new("SYNODT");
        for len in [1, 10, 100_000, 3, 3_000_000, 5, 1] {
            let text = "x".repeat(len);
            reply.set(&text);
            assert_eq!(std::env::var("SYNODT").unwrap(), text);
            reply.set("k");
            // SAFETY: the test has this process to itself.
            unsafe { std::env::set_var("SYNODT", "meddled") };
            reply.set("again");
            assert_eq!(std::env::var("SYNODT").unwrap(), "again");
        }
        // The environment points to its buffer.
        std::mem::forget(reply);
    }
}
