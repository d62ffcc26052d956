//! Terms shortened for a timeline.

use synod_term::Term;

/// The most parts of a shortened term, the most items of each list, and the most characters of each text.
const MAX_PARTS: usize = 32;
const MAX_ITEMS: usize = 5;
const MAX_CHARS: usize = 120;

/// Returns the beginning of a term, with `…` for what is left out.
pub(crate) fn brief(term: &Term) -> Term {
    within(term, &mut { MAX_PARTS })
}

fn within(term: &Term, left: &mut usize) -> Term {
    let gap = || Term::atom("…");
    let cut = |text: &str| match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]).into(),
        None => text.into(),
    };
    let Some(fewer) = left.checked_sub(1) else { return gap() };
    *left = fewer;
    match term {
        Term::Atom(text) => Term::Atom(cut(text)),
        Term::String(text) => Term::String(cut(text)),
        // A dict cannot be cut.
        Term::Compound(..) if term.reserved().is_some() => gap(),
        Term::Compound(name, args) => match (&**name, &args[..]) {
            ("response", [status, _headers, body]) => {
                Term::structure("response", [within(status, left), gap(), within(body, left)])
            }
            _ => Term::Compound(cut(name), args.iter().map(|it| within(it, left)).collect()),
        },
        Term::List(items) | Term::Partial(items, _) => {
            let first = items.iter().take(MAX_ITEMS).map(|it| within(it, left));
            Term::list(first.chain((items.len() > MAX_ITEMS).then(gap)).collect())
        }
        other => other.clone(),
    }
}
