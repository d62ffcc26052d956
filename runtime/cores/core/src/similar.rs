//! Names that may have been meant by an unknown one.

/// The most names that a message suggests.
const MAX_SUGGESTIONS: usize = 3;
/// Names of at least this many letters may differ in two of them.
const LONG: usize = 5;
/// Names of at least this many letters may differ in one. Shorter ones are all alike.
const SHORT: usize = 3;

/// Returns the most similar names: the same one with another arity, or misspelt ones with this arity.
pub fn similar(name: &str, arity: u32, names: &[(String, u32)]) -> Vec<String> {
    let most = match name.chars().count() {
        LONG.. => 2,
        SHORT.. => 1,
        _ => 0,
    };
    let mut found: Vec<_> = names
        .iter()
        .filter_map(|(other, of)| {
            let errors = distance(name, other, most)?;
            // The same name with another arity ranks before misspelt ones.
            let rank = 2 * errors + usize::from(*of != arity);
            (errors == 0 || *of == arity)
                .then(|| (rank, of.abs_diff(arity), format!("{other}/{of}")))
        })
        .collect();
    found.sort();
    found.dedup();
    let best = found.first().map_or(0, |(rank, ..)| *rank);
    found
        .into_iter()
        .take_while(|(rank, ..)| *rank == best)
        .map(|(.., name)| name)
        .take(MAX_SUGGESTIONS)
        .collect()
}

/// Returns how many letters are wrong, missing, superfluous or swapped with the next (the optimal string alignment
/// distance), if they are at most `most`.
fn distance(a: &str, b: &str, most: usize) -> Option<usize> {
    let is_near = a.chars().count().abs_diff(b.chars().count()) <= most;
    is_near.then(|| strsim::osa_distance(a, b)).filter(|distance| *distance <= most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_names_are_similar_and_others_are_not() {
        let names: Vec<(String, u32)> = [("open", 1), ("close", 1), ("move", 3)]
            .map(|(name, arity)| (name.to_owned(), arity))
            .into();
        assert_eq!(similar("opn", 1, &names), ["open/1"]);
        assert_eq!(similar("move", 2, &names), ["move/3"]);
        assert_eq!(similar("deposit", 2, &names), [""; 0]);
    }
}
