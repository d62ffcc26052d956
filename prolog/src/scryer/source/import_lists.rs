//! `Name/Arity as Alias` in the import list of another agent. If `as` were an operator, the machine would refuse programs
//! with such an atom, as in `X = as`. So the machine reads `is` there, which has the same priority and length.

use super::bare_operators::tokens;

/// The tokens with which such an import begins.
const IMPORT: [&str; 4] = ["use_module", "(", "remote", "("];

/// Replaces each such `as` in a text.
pub(super) fn replace_as(text: &mut String) {
    if !text.contains("remote(") {
        return;
    }
    let (tokens, mut is_in_import, mut found) = (tokens(text), false, Vec::new());
    let names: Vec<&str> = tokens.iter().map(|it| &text[it.clone()]).collect();
    for (n, name) in names.iter().enumerate() {
        is_in_import = names[..n].ends_with(&IMPORT) || is_in_import && !matches!(*name, "]" | ".");
        if is_in_import
            && *name == "as"
            && names[n - 1].ends_with(|c: char| c.is_ascii_digit() || c == ')')
        {
            found.push(tokens[n].clone());
        }
    }
    found.into_iter().for_each(|place| text.replace_range(place, "is"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_operator_of_an_import_list_is_replaced() {
        let text = |op| {
            format!(":- use_module(remote(as), [as/1 {op} as, g//0 % 1 as\n{op} h]). p(1 as 2).")
        };
        let mut converted = text("as");
        replace_as(&mut converted);
        assert_eq!(converted, text("is"));
    }
}
