//! Goals as people read them.

/// The most bytes of a goal's text.
const MAX_BYTES: usize = 400;

/// Cuts a long text.
pub(crate) fn shortened(mut text: String) -> String {
    if text.len() > MAX_BYTES {
        text.truncate(text.floor_char_boundary(MAX_BYTES));
        text.push('…');
    }
    text
}

/// Names the variables of a term that a machine has written, whose numbers differ from run to run: `_` if one occurs once.
pub(crate) fn readable(text: &str) -> String {
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    let (mut variables, mut quote, mut before) = (Vec::new(), None, ' ');
    let mut chars = text.char_indices();
    while let Some((at, c)) = chars.next() {
        match (quote, c) {
            (Some(_), '\\') => {
                // A character's number ends with another backslash.
                let escaped = chars.next();
                if escaped.is_some_and(|(_, c)| c == 'x' || c.is_ascii_digit()) {
                    chars.find(|(_, c)| *c == '\\');
                }
            }
            (Some(open), _) if c == open => quote = None,
            (None, '\'' | '"') => quote = Some(c),
            (None, '_') if !is_name(before) => {
                variables.extend(text[at..].split(|c| !is_name(c)).next().map(|name| (at, name)));
            }
            _ => {}
        }
        before = c;
    }
    let (mut out, mut from, mut shared) = (String::new(), 0, Vec::new());
    for &(at, name) in &variables {
        out.push_str(&text[from..=at]);
        from = at + name.len();
        if name != "_" && variables.iter().any(|other| other.1 == name && other.0 != at) {
            let n = shared.iter().position(|it| *it == name).unwrap_or(shared.len());
            shared.extend((n == shared.len()).then_some(name));
            out.extend(std::iter::repeat_n(char::from(b'A' + (n % 26) as u8), 1 + n / 26));
        }
    }
    out + &text[from..]
}
