//! "Did you mean": the known name closest to a misspelt one.

/// Returns the candidate with the smallest edit distance from `name`, ignoring case, if it is close enough to be a
/// typo.
pub(crate) fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = match name.chars().count() {
        0..=3 => 1,
        4..=8 => 2,
        _ => 3,
    };
    candidates
        .into_iter()
        .map(|candidate| (settings::edit_distance(name, candidate), candidate))
        .filter(|(distance, _)| *distance <= allowed)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_names_are_suggested() {
        let names = ["replicas", "replicasPerGroup", "groups", "flush"];
        let cases = [
            ("replica", Some("replicas")),
            ("Groups", Some("groups")),
            ("gruops", Some("groups")),
            ("replicasPergroups", Some("replicasPerGroup")),
            ("flsh", Some("flush")),
            ("flsuh", Some("flush")),
            ("masters", None),
            ("", None),
        ];
        for (name, expected) in cases {
            assert_eq!(nearest(name, names), expected, "{name}");
        }
    }
}
