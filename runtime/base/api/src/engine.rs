//! Which Prolog runs a program: what requests say, and what the program's own text says.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The Prolog that runs a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum EngineKind {
    /// Scryer Prolog, which is built in.
    #[default]
    Scryer,
    /// The SWI-Prolog that is installed on the node.
    Swi,
}

impl EngineKind {
    /// All engines.
    pub const ALL: [Self; 2] = [Self::Scryer, Self::Swi];

    /// Returns its name in programs, requests and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Scryer => "scryer",
            Self::Swi => "swi",
        }
    }

    /// Returns the engine of a name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|engine| engine.name() == name)
    }

    /// Returns the engine for a program: the one that it names, else the one that was asked for.
    pub fn of(text: &str, asked: Option<Self>) -> Self {
        Self::declared_in(text).or(asked).unwrap_or_default()
    }

    /// Returns the engine of the first `:- agent(engine(Name)).` Only tokens are read, since no reader of terms knows the
    /// program's syntax before its engine runs. That engine refuses directives which name another one.
    pub fn declared_in(text: &str) -> Option<Self> {
        if !text.contains("engine") {
            return None;
        }
        let text = synod_term::plain_text::without_mark(text);
        let mut tokens = Tokens(if text.starts_with("#!") { behind(text, "\n") } else { text });
        while let Some(first) = tokens.next() {
            let mut clause = tokens.by_ref().take_while(|token| *token != END);
            if first == ":-" && clause.find(|token| *token != "(")? == "agent" {
                let options: Vec<&str> = clause.map(|token| token.trim_matches('\'')).collect();
                let found = options.windows(4).find_map(|option| match option {
                    ["engine", "(", name, ")"] => Self::named(name),
                    _ => None,
                });
                if found.is_some() {
                    return found;
                }
            } else {
                clause.for_each(drop);
            }
        }
        None
    }
}

/// The token that ends a clause. Other full stops stand in numbers and dicts.
const END: &str = ". ";

/// The rest of a program's text.
struct Tokens<'a>(&'a str);

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let is_symbol = |c: char| "+-*/\\^<>=~:.?@#&$".contains(c);
        let mut text = self.0.trim_start();
        while let Some((begin, end)) =
            [("%", "\n"), ("/*", "*/")].iter().find(|(begin, _)| text.starts_with(begin))
        {
            text = behind(&text[begin.len()..], end).trim_start();
        }
        self.0 = match text.chars().next()? {
            '0' if text.starts_with("0'''") => &text[4..],
            '0' if text.starts_with("0'") => behind_character(&text[2..]),
            '0'..='9' => text.trim_start_matches(|c| is_word(c) || c == '\''),
            '{' if text.starts_with("{|") => behind(text, "|}"),
            quote @ ('\'' | '"' | '`') => {
                let mut rest = &text[1..];
                while !rest.is_empty() && !rest.starts_with(quote) {
                    rest = behind_character(rest);
                }
                behind_character(rest)
            }
            c if is_word(c) => text.trim_start_matches(is_word),
            c if is_symbol(c) => text.trim_start_matches(is_symbol),
            c => &text[c.len_utf8()..],
        };
        let token = &text[..text.len() - self.0.len()];
        let is_apart = self.0.chars().next().is_none_or(|c| c.is_whitespace() || c == '%');
        Some(if token == "." && is_apart { END } else { token })
    }
}

fn behind<'a>(text: &'a str, end: &str) -> &'a str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

/// Passes over a character or an escape sequence.
fn behind_character(text: &str) -> &str {
    let mut chars = text.chars();
    let radix = match (chars.next() == Some('\\')).then(|| chars.next()) {
        Some(Some('x')) => 16,
        Some(Some('0'..='7')) => 8,
        _ => return chars.as_str(),
    };
    let rest = chars.as_str().trim_start_matches(|c: char| c.is_digit(radix));
    rest.strip_prefix('\\').unwrap_or(rest)
}
