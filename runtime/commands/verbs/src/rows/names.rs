//! Names of columns, as people and spreadsheets vary them.

/// Returns a name in lower case, without what is no letter and no digit.
pub(super) fn plain(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Returns all places of a name in a header: the exact ones, or else those with the same [`plain`] name.
pub(crate) fn places_of(name: &str, header: &[&str]) -> Vec<usize> {
    let exact: Vec<_> = (0..header.len()).filter(|n| header[*n] == name).collect();
    if !exact.is_empty() {
        return exact;
    }
    let name = plain(name);
    (0..header.len()).filter(|n| plain(header[*n]) == name).collect()
}
