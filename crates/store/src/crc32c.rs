//! CRC-32C of the store's blocks and records. Every produced byte is checksummed here. The available crates need over three times
//! as many instructions on x86-64, so the `crc32c` crate is only the fallback.

use crate::checksums::BLOCK;

/// Blocks processed in parallel. The CRC instruction has a latency of three cycles and a throughput of one per cycle.
const LANES: usize = 3;

type Block = [u8; BLOCK as usize];

/// Extends the checksum `crc` over `bytes`. Pass 0 to start a new checksum. An array needs no branches on its length.
#[inline(always)]
pub(crate) fn append(crc: u32, bytes: &(impl AsRef<[u8]> + ?Sized)) -> u32 {
    #[cfg(all(target_arch = "x86_64", any(test, not(debug_assertions))))]
    if is_x86_feature_detected!("sse4.2") {
        // SAFETY: the processor has the one feature that the function requires.
        #[allow(unsafe_code)]
        return unsafe { sse42::append(crc, bytes) };
    }
    ::crc32c::crc32c_append(crc, bytes.as_ref())
}

/// Returns the checksum of each block.
pub(crate) fn checksum_blocks(blocks: &[Block]) -> impl Iterator<Item = u32> {
    let (groups, rest) = blocks.as_chunks::<LANES>();
    groups.iter().flat_map(checksum_group).chain(rest.iter().map(|block| append(0, block)))
}

fn checksum_group(blocks: &[Block; LANES]) -> [u32; LANES] {
    #[cfg(all(target_arch = "x86_64", any(test, not(debug_assertions))))]
    if is_x86_feature_detected!("sse4.2") {
        // SAFETY: the processor has the one feature that the function requires.
        #[allow(unsafe_code)]
        return unsafe { sse42::checksum_group(blocks) };
    }
    blocks.each_ref().map(|block| ::crc32c::crc32c(block))
}

/// Without optimization these loops would slow every test down, and `make run`.
#[cfg(all(target_arch = "x86_64", any(test, not(debug_assertions))))]
mod sse42 {
    use std::arch::x86_64::{_mm_crc32_u8, _mm_crc32_u16, _mm_crc32_u32, _mm_crc32_u64};

    use super::{BLOCK, Block, LANES};

    /// Bytes per iteration of the unrolled loops.
    const STRIDE: usize = 256;

    #[target_feature(enable = "sse4.2")]
    pub fn append(crc: u32, bytes: &(impl AsRef<[u8]> + ?Sized)) -> u32 {
        let mut crc = !crc;
        let mut rest = bytes.as_ref();
        while rest.len() >= STRIDE {
            take_words::<STRIDE>(&mut crc, &mut rest);
        }

        // The parts of a record are short, so the setup of a loop would cost more than their words.
        take_words::<128>(&mut crc, &mut rest);
        take_words::<64>(&mut crc, &mut rest);
        take_words::<32>(&mut crc, &mut rest);
        take_words::<16>(&mut crc, &mut rest);
        take_words::<8>(&mut crc, &mut rest);
        if rest.is_empty() {
            return !crc;
        }

        if let Some(bytes) = take(&mut rest) {
            crc = _mm_crc32_u32(crc, u32::from_le_bytes(*bytes));
        }
        if let Some(bytes) = take(&mut rest) {
            crc = _mm_crc32_u16(crc, u16::from_le_bytes(*bytes));
        }
        if let [byte] = rest {
            crc = _mm_crc32_u8(crc, *byte);
        }
        !crc
    }

    #[target_feature(enable = "sse4.2")]
    pub fn checksum_group(blocks: &[Block; LANES]) -> [u32; LANES] {
        let mut crcs = [u64::from(u32::MAX); LANES];
        for stride in 0..BLOCK as usize / STRIDE {
            for word in 0..STRIDE / 8 {
                for (crc, block) in crcs.iter_mut().zip(blocks) {
                    let bytes = block.as_chunks().0[stride * STRIDE / 8 + word];
                    *crc = _mm_crc32_u64(*crc, u64::from_le_bytes(bytes));
                }
            }
        }
        crcs.map(|crc| !(crc as u32))
    }

    /// Extends `crc` over the next `N` bytes, if there are that many.
    #[inline]
    #[target_feature(enable = "sse4.2")]
    fn take_words<const N: usize>(crc: &mut u32, rest: &mut &[u8]) {
        let Some(bytes) = take::<N>(rest) else { return };

        let mut state = u64::from(*crc);
        for word in bytes.as_chunks().0 {
            state = _mm_crc32_u64(state, u64::from_le_bytes(*word));
        }
        *crc = state as u32;
    }

    #[inline(always)]
    fn take<'a, const N: usize>(rest: &mut &'a [u8]) -> Option<&'a [u8; N]> {
        let (first, after) = rest.split_first_chunk()?;
        *rest = after;
        Some(first)
    }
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
