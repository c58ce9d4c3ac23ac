//! Suggestions for misspelled names.

/// Similarity from which on another name is suggested; 1 is equality.
const SIMILARITY_MIN: f64 = 0.85;

/// The name that is most similar to `name`, if one is similar enough to be meant.
pub(crate) fn nearest<'n>(name: &str, known: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let similar = known.map(|known| (strsim::jaro_winkler(name, known), known));
    let similar = similar.filter(|(similarity, _)| *similarity > SIMILARITY_MIN);
    similar.max_by(|(a, _), (b, _)| a.total_cmp(b)).map(|(_, known)| known)
}
