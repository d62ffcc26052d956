//! What people write who come from other languages. The machines only say that they cannot read it.

/// Operators and comments of other languages, each with what to write in Prolog.
const FOREIGN: [(&str, &str); 6] = [
    ("<=", "write =< for <="),
    ("!=", "write \\= for !=, or =\\= to compare numbers"),
    ("&&", "write a comma for &&"),
    ("||", "write a semicolon for ||"),
    ("===", "write == for ==="),
    ("// ", "a comment begins with %, not with //"),
];

/// Returns a line without its comment, and without what it has in quotes.
fn code_of(line: &str) -> String {
    let (mut code, mut quote) = (String::new(), None);
    for c in line.chars() {
        match quote {
            None if c == '%' => break,
            None if c == '"' || c == '\'' => quote = Some(c),
            None => code.push(c),
            Some(open) if c == open => quote = None,
            Some(_) => {}
        }
    }
    code
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns advice for a problem with this message, at a line of a text that is counted from 1.
pub fn advice(text: &str, line: u32, message: &str) -> Option<String> {
    let mut lines: Vec<_> = text.lines().take(line as usize).collect();
    let code = code_of(lines.pop()?);
    if message.to_lowercase().contains("syntax error") {
        // As an operator, `//` stands between two operands.
        let is_comment =
            |at| code[..at].trim_end().chars().next_back().is_none_or(|c| ".,-".contains(c));
        let has = |mark: &str| match mark {
            "// " => code.match_indices("//").any(|(at, _)| is_comment(at)),
            _ => code.contains(mark) && !code.contains("<=>"),
        };
        // The machine notices a comment behind a full stop only in the next clause.
        let is_behind_comment =
            || lines.last().is_some_and(|it| code_of(it).trim_start().starts_with("//"));
        let found = FOREIGN.iter().find(|(mark, _)| has(mark));
        return found.or(FOREIGN.last().filter(|_| is_behind_comment())).map(|it| it.1.to_owned());
    }
    let mut before = lines.iter().enumerate().rev().map(|(n, it)| (n + 1, code_of(it)));
    let (number, last) = before.find(|(_, it)| !it.trim().is_empty())?;
    let is_cut_short = last.trim_end().ends_with('.')
        && indent(&code) > 0
        && (indent(&last) == indent(&code)
            || indent(&last) == 0 && last.contains(":-") && !last.starts_with(":-"))
        && !code.contains(":-")
        && (last.contains(":-")
            || before.any(|(_, it)| indent(&it) < indent(&code) && it.contains(":-")));
    is_cut_short.then(|| {
        format!("the full stop in line {number} ends the clause: write a comma there if it goes on")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mistakes_of_newcomers_are_named_and_nothing_else() {
        let syntax = |text| advice(text, 1, "Syntax error: Operator expected");
        assert_eq!(syntax("p(X) :- X <= 1.").unwrap(), "write =< for <=");
        assert!(syntax("p(X) :- X != 1.").unwrap().starts_with("write \\= for !="));
        assert!(syntax("p(X). // the first").unwrap().starts_with("a comment begins with %"));
        assert_eq!(syntax("p(X) :- X is 4 // 2 q(\"<=\"). % !="), None);
        let other = |text, line| advice(text, line, "assertz/1 is built in");
        let cut_short = "p(X) :-\n    a(X).\n\n    assertz(b(X)).\nq :- r.\n";
        assert!(other(cut_short, 4).unwrap().starts_with("the full stop in line 2 "));
        assert_eq!((other(cut_short, 5), other("  a(1).\n  a(2).\n", 2)), (None, None));
    }
}
