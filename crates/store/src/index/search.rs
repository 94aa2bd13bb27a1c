//! Binary search over entries that have to be read from a file.

/// Returns the first index in `low..high` for which `is_before` is false; `high` if there is none.
pub(crate) fn partition_point<E>(
    mut low: u64,
    mut high: u64,
    mut is_before: impl FnMut(u64) -> Result<bool, E>,
) -> Result<u64, E> {
    while low < high {
        let middle = low + (high - low) / 2;
        if is_before(middle)? { low = middle + 1 } else { high = middle }
    }
    Ok(low)
}
