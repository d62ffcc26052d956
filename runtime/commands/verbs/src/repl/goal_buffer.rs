//! Splits lines of input into goals. A goal ends with a full stop: a `.` before layout, `%` or the end (ISO/IEC 13211-1
//! 6.4.8), outside of quotes and comments.

/// Input that has not been split yet. Each character is scanned once, however many lines a goal has.
#[derive(Debug, Default)]
pub(super) struct GoalBuffer {
    text: String,
    scanned: usize,
    state: State,
    /// Whether the last character was a symbol, so that a `.` after it belongs to the same atom.
    is_after_symbol: bool,
    /// Whether the last character was a `0`, so that a quote after it begins a character code.
    is_after_zero: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Plain,
    /// After a `.` that ends the goal if layout or a comment follows.
    Stop,
    /// After a `/`.
    Slash,
    LineComment,
    /// In a bracketed comment; the flag is set after a `*`.
    Comment(bool),
    Quoted(char),
    Escaped(char),
    /// In an escape such as `\x41\`, which a backslash ends: between these quotes, or in a character code.
    Digits(Option<char>),
    /// After `0'`.
    Code,
    /// After `0''`, where a second quote belongs to the character code.
    CodeQuote,
    CodeEscape,
}

impl GoalBuffer {
    /// Adds a line.
    pub(super) fn push(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// Removes the first goal, if it is complete, and returns it without its full stop.
    pub(super) fn next_goal(&mut self) -> Option<String> {
        let from = self.scanned;
        // Taken out, so that `self` can be changed in the loop.
        let mut text = std::mem::take(&mut self.text);
        let rest = text.get(from..).unwrap_or_default();
        let mut end = None;
        for (at, c) in rest.char_indices() {
            if self.state == State::Stop && (c.is_whitespace() || c == '%') {
                end = Some(from + at);
                break;
            }
            (self.state, self.is_after_symbol, self.is_after_zero) = self.after(c);
        }
        let Some(end) = end else {
            self.scanned = text.len();
            self.text = text;
            return None;
        };
        *self = Self { text: text.split_off(end), ..Self::default() };
        text.pop();
        Some(text)
    }

    /// Returns the state after a further character, and whether that is a symbol or a `0`.
    fn after(&self, c: char) -> (State, bool, bool) {
        let plain = |state| (state, is_symbol(c), c == '0');
        let inside = |state| (state, false, false);
        match self.state {
            State::Plain | State::Stop | State::Slash | State::CodeQuote => match c {
                '\'' if self.state == State::CodeQuote => inside(State::Plain),
                '*' if self.state == State::Slash => inside(State::Comment(false)),
                '%' => inside(State::LineComment),
                '/' if !self.is_after_symbol => plain(State::Slash),
                '\'' if self.is_after_zero => inside(State::Code),
                '\'' | '"' | '`' => inside(State::Quoted(c)),
                '.' if !self.is_after_symbol => plain(State::Stop),
                _ => plain(State::Plain),
            },
            State::LineComment if matches!(c, '\n' | '\r') => inside(State::Plain),
            State::LineComment => inside(State::LineComment),
            State::Comment(true) if c == '/' => inside(State::Plain),
            State::Comment(_) => inside(State::Comment(c == '*')),
            State::Escaped(quote) if matches!(c, 'x' | '0'..='7') => {
                inside(State::Digits(Some(quote)))
            }
            State::CodeEscape if matches!(c, 'x' | '0'..='7') => inside(State::Digits(None)),
            State::Digits(quote) if c.is_ascii_hexdigit() => inside(State::Digits(quote)),
            State::Digits(quote) if quote == Some(c) => inside(State::Plain),
            State::Digits(quote) => inside(quote.map_or(State::Plain, State::Quoted)),
            State::Quoted(quote) if c == quote => inside(State::Plain),
            State::Quoted(quote) if c == '\\' => inside(State::Escaped(quote)),
            State::Quoted(quote) | State::Escaped(quote) => inside(State::Quoted(quote)),
            State::Code if c == '\'' => inside(State::CodeQuote),
            State::Code if c == '\\' => inside(State::CodeEscape),
            State::Code | State::CodeEscape => inside(State::Plain),
        }
    }

    /// Discards the input.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns the size of the input in bytes.
    pub(super) fn len(&self) -> usize {
        self.text.len()
    }

    /// Whether the input has only layout and comments.
    pub(super) fn is_blank(&self) -> bool {
        is_blank(&self.text)
    }
}

/// Whether a text has only layout and line comments.
pub(super) fn is_blank(text: &str) -> bool {
    text.split(['\n', '\r']).all(|line| {
        let line = line.trim_start();
        line.is_empty() || line.starts_with('%')
    })
}

fn is_symbol(c: char) -> bool {
    "+-*/\\^<>=~:.?@#&$".contains(c)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut(text: &str) -> Option<(String, String)> {
        let mut read = GoalBuffer::default();
        text.split('\n').for_each(|line| read.push(line));
        read.next_goal().map(|goal| (goal, read.text.trim_end().to_owned()))
    }

    #[test]
    fn a_goal_ends_at_a_full_stop_and_nowhere_else() {
        for (text, goal, rest) in [
            ("true.", "true", ""),
            ("p(1.5, X). q.", "p(1.5, X)", " q."),
            ("X = 'a. b', true.\n", "X = 'a. b', true", ""),
            ("X = \"it\\\". \". r", "X = \"it\\\". \"", " r"),
            ("X = 'it''s. '.", "X = 'it''s. '", ""),
            ("X = 0'. .", "X = 0'. ", ""),
            ("X = 0'''.", "X = 0'''", ""),
            ("X = 0'\\n.", "X = 0'\\n", ""),
            (r"X = 'a\x1f\'. q", r"X = 'a\x1f\'", " q"),
            (r"X = '\0\\'. '.", r"X = '\0\\'. '", ""),
            (r"X = 0'\x41\.", r"X = 0'\x41\", ""),
            ("p. % q.", "p", " % q."),
            ("p % q. \n.", "p % q. \n", ""),
            ("p /* q. */ .", "p /* q. */ ", ""),
            ("X =.. Y.", "X =.. Y", ""),
            ("X = é.%", "X = é", "%"),
            ("p(X) :-\n q(X).", "p(X) :-\n q(X)", ""),
        ] {
            assert_eq!(cut(text), Some((goal.to_owned(), rest.to_owned())), "{text}");
        }
        for text in ["", "true", "X = 'a.", "p /* q.", "p(X) :- q.r", "X = a=.", "% p.", "X = 0'."]
        {
            assert_eq!(cut(text), None, "{text}");
        }
    }

    #[test]
    fn a_goal_of_many_lines_is_scanned_once() {
        let mut read = GoalBuffer::default();
        for _ in 0..200_000 {
            read.push("a.b,");
            assert_eq!(read.next_goal(), None);
        }
        read.push("true.");
        assert_eq!(read.next_goal().map(|goal| goal.len()), Some(200_000 * 5 + 4));
    }

    #[test]
    fn layout_and_comments_are_no_goal() {
        assert!(is_blank("") && is_blank(" \n % no goal\n"));
        assert!(!is_blank("a % goal"));
    }
}
