//! CRC-32C of the store's blocks and records. Every produced byte is checksummed here. The available crates need over three times
//! as many instructions on x86-64, so the `crc32c` crate is only the fallback.

use crate::checksums::BLOCK;

/// Blocks processed in parallel. The CRC instruction has a latency of three cycles and a throughput of one per cycle.
const LANES: usize = 3;

/// Extends the checksum `crc` over `bytes`. Pass 0 to start a new checksum.
pub(crate) fn append(crc: u32, bytes: &[u8]) -> u32 {
    append_each([crc], [bytes])[0]
}

/// Returns the checksum of each block.
pub(crate) fn checksum_blocks(blocks: &[[u8; BLOCK as usize]]) -> impl Iterator<Item = u32> {
    let (groups, rest) = blocks.as_chunks::<LANES>();
    let grouped =
        groups.iter().flat_map(|group| append_each([0; LANES], group.each_ref().map(|block| &block[..])));
    grouped.chain(rest.iter().map(|block| append(0, block)))
}

/// Extends each checksum over its part. All parts must have the same length.
fn append_each<const N: usize>(crcs: [u32; N], parts: [&[u8]; N]) -> [u32; N] {
    // Without optimization the loops below would slow every test down, and `make run`.
    #[cfg(all(target_arch = "x86_64", any(test, not(debug_assertions))))]
    if is_x86_feature_detected!("sse4.2") {
        // SAFETY: the processor has the one feature that the function requires.
        #[allow(unsafe_code)]
        return unsafe { append_with_sse42(crcs, parts) };
    }
    std::array::from_fn(|lane| ::crc32c::crc32c_append(crcs[lane], parts[lane]))
}

#[cfg(all(target_arch = "x86_64", any(test, not(debug_assertions))))]
#[target_feature(enable = "sse4.2")]
fn append_with_sse42<const N: usize>(mut crcs: [u32; N], parts: [&[u8]; N]) -> [u32; N] {
    use std::arch::x86_64::{_mm_crc32_u8, _mm_crc32_u32, _mm_crc32_u64};
    /// Words of each part per iteration of the unrolled loop.
    const STRIDE: usize = 32;

    // No `map` on the arrays: it is not inlined into a function with a target feature.
    let count = parts[0].len() / 8 / STRIDE;
    let mut state = [0; N];
    let mut strides = [&[][..]; N];
    for lane in 0..N {
        state[lane] = u64::from(!crcs[lane]);
        strides[lane] = &parts[lane].as_chunks::<8>().0.as_chunks::<STRIDE>().0[..count];
    }

    for at in 0..count {
        for word in 0..STRIDE {
            for (crc, strides) in state.iter_mut().zip(strides) {
                *crc = _mm_crc32_u64(*crc, u64::from_le_bytes(strides[at][word]));
            }
        }
    }

    for lane in 0..N {
        let (words, bytes) = parts[lane][count * 8 * STRIDE..].as_chunks::<8>();
        for word in words {
            state[lane] = _mm_crc32_u64(state[lane], u64::from_le_bytes(*word));
        }
        let mut crc = state[lane] as u32;
        let (half, bytes) = bytes.as_chunks::<4>();
        if let [half] = half {
            crc = _mm_crc32_u32(crc, u32::from_le_bytes(*half));
        }
        for byte in bytes {
            crc = _mm_crc32_u8(crc, *byte);
        }
        crcs[lane] = !crc;
    }
    crcs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_fallback_for_every_length_and_block_count() {
        let bytes = Vec::from_iter((0..8 * BLOCK).map(|at| (at * 7 + at / 251) as u8));
        for len in 0..800 {
            assert_eq!(
                append(7, &bytes[1..][..len]),
                ::crc32c::crc32c_append(7, &bytes[1..][..len]),
                "{len}"
            );
        }
        for count in 0..=8 {
            let blocks = &bytes.as_chunks().0[..count];
            assert!(
                checksum_blocks(blocks).eq(blocks.iter().map(|block| ::crc32c::crc32c(block))),
                "{count}"
            );
        }
    }
}
