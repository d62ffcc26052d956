//! Operators that stand for themselves, as in `Op == +` or `on(a, table-1)`. The standard and the machine want them in
//! parentheses, and other systems do not.
//!
//! Parentheses do not change an atom. So this only has to be sure that a name is not used as an operator, which its
//! neighbours tell.

use super::SYMBOLS;
use std::ops::Range;
use synod_term::text::{PieceKind, Pieces, is_infix, is_prefix};

/// Prefix operators of directives. No sign begins their operands.
const DIRECTIVES: [&str; 6] =
    ["discontiguous", "dynamic", "initialization", "meta_predicate", "multifile", "table"];
/// Infix operators of libraries.
const OTHER_INFIX: [&str; 6] = ["*->", "::", "=@=", "\\=@=", "=>", "xor"];

/// Returns the text with parentheses around such operators, or `None` if it has none.
pub(crate) fn in_parentheses(text: &str) -> Option<String> {
    let tokens = tokens(text);
    let name = |n: usize| tokens.get(n).map_or(".", |token| &text[token.clone()]);
    // With these declarations the neighbours may be operators of another kind.
    let is_unusual = |n: usize| match name(n) {
        "xf" | "yf" => true,
        "fx" | "fy" => {
            name(n + 1) == ","
                && (n + 2..tokens.len()).map(name).take_while(|it| *it != ")").any(is_between)
        }
        _ => false,
    };
    if (0..tokens.len()).any(is_unusual) {
        return None;
    }
    let (mut out, mut copied) = (String::new(), 0);
    let (mut wants_operand, mut is_after_operator) = (true, false);
    for (n, token) in tokens.iter().enumerate() {
        let (this, next) = (name(n), name(n + 1));
        let is_operator = is_between(this) || is_prefix(this) || DIRECTIVES.contains(&this);
        let is_last = matches!(next, "," | "|" | ")" | "]" | "}" | ".");
        let is_sign = matches!(next, "-" | "+");
        // `\+ =(a, b)` has no infix operator.
        let is_functor = name(n + 2) == "(" && tokens[n + 1].end == tokens[n + 2].start;
        let is_left = is_between(next) && !is_functor && (!is_sign || !is_prefix(this));
        let is_atom = is_operator && wants_operand && (is_left || is_last && is_after_operator);
        if is_atom {
            // Without the space, the name before it would get an argument.
            out.extend([&text[copied..token.start], " (", this, ")"]);
            copied = token.end;
        }
        is_after_operator = is_operator && !is_atom;
        wants_operand = is_after_operator || matches!(this, "," | "|" | "(" | "[" | "{" | ".");
    }
    (copied > 0).then(|| out + &text[copied..])
}

/// Whether a token is an infix operator, and no punctuation.
fn is_between(name: &str) -> bool {
    name != "," && is_infix(name) || OTHER_INFIX.contains(&name)
}

/// Returns the places of the tokens.
pub(super) fn tokens(text: &str) -> Vec<Range<usize>> {
    let (mut tokens, mut at, mut is_after_symbol) = (Vec::<Range<usize>>::new(), 0, false);
    for (kind, piece) in Pieces::new(text) {
        let is_symbol = kind == PieceKind::Other && SYMBOLS.contains(piece);
        let place = at..at + piece.len();
        at = place.end;
        match tokens.last_mut() {
            Some(last) if is_symbol && is_after_symbol => last.end = at,
            _ if kind == PieceKind::Comment || piece.trim().is_empty() => {}
            _ => tokens.push(place),
        }
        is_after_symbol = is_symbol;
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operands_get_parentheses() {
        for (from, to) in [
            ("p(F) :- F\\==table.", "p(F) :- F\\== (table)."),
            ("( Op == + -> a ; Op = *, b )", "( Op ==  (+) -> a ; Op =  (*), b )"),
            ("X = + .", "X =  (+) ."),
            ("X = -", "X =  (-)"),
            ("[mod/2,table-a,a-table|T]", "[ (mod)/2, (table)-a,a- (table)|T]"),
            ("* = *, - = /* c */ \\+ .", " (*) =  (*),  (-) = /* c */  (\\+) ."),
            (":- op(800, fx, if). a(X = <).", ":- op(800, fx, if). a(X =  (<))."),
        ] {
            assert_eq!(in_parentheses(from).as_deref(), Some(to));
        }
    }

    #[test]
    fn operators_and_arguments_stay() {
        for text in [
            ":- dynamic p/1, q/2. :- table r/1. :- meta_predicate f(+, -, :, //). :- op(700, xfx, =>).",
            "a(X) :- X is - - 1 * -2 + (+) mod - a, \\+ -X = 1, \\+ =(a, b), \\+ \\+ a, X = [-, +|-].",
            "a(X) :- X = 0'+, X = '+', X = \"= +)\". % X = +, b",
            "a(X, Y) :- X = -(1), Y = *(1, 2), X = + +(Y), X is 1 * -(Y), X #= - Y.",
            ":- op(400, yf, *), op(400, yf, +). r(a* +).",
            ":- op(200, fy, [?, /]). p(- /a).",
        ] {
            assert_eq!(in_parentheses(text), None, "{text}");
        }
    }
}
