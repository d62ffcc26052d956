//! Standard input as lines, also if carriage returns end them.

use std::io::{self, BufRead, BufReader, Read};

/// Returns standard input with line feeds at the ends of its lines.
pub(crate) fn stdin() -> impl BufRead + Send + 'static {
    BufReader::new(LineFeeds::new(io::stdin()))
}

/// Makes line feeds of carriage returns, until the input shows that it has line feeds of its own.
struct LineFeeds<R> {
    input: R,
    is_after_return: bool,
    has_own: bool,
}

impl<R> LineFeeds<R> {
    fn new(input: R) -> Self {
        Self { input, is_after_return: false, has_own: false }
    }
}

impl<R: Read> Read for LineFeeds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.input.read(buffer)?;
        for at in 0..if self.has_own { 0 } else { len } {
            let is_after_return = std::mem::replace(&mut self.is_after_return, buffer[at] == b'\r');
            self.has_own = buffer[at] == b'\n';
            match buffer[at] {
                b'\r' => buffer[at] = b'\n',
                // The carriage return has ended this line already.
                b'\n' if is_after_return => {
                    buffer.copy_within(at + 1..len, at);
                    return if len == 1 { self.read(buffer) } else { Ok(len - 1) };
                }
                b'\n' => break,
                _ => {}
            }
        }
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_line_ends_give_the_same_lines_however_they_arrive() {
        for (end, size) in ["\n", "\r\n", "\r"].into_iter().flat_map(|end| [(end, 1), (end, 64)]) {
            let text = "% a\n\nb\nc\n".replace('\n', end);
            let input = BufReader::with_capacity(size, LineFeeds::new(text.as_bytes()));
            let lines: Vec<String> = input.lines().map(Result::unwrap).collect();
            assert_eq!(lines, ["% a", "", "b", "c"], "{end:?}, {size}");
        }
    }
}
