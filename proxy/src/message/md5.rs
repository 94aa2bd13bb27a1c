//! MD5 (RFC 1321), the checksum of bodies that all SDKs agree on. It protects against nobody.

use std::sync::LazyLock;

const SHIFTS: [[u32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];
static SINES: LazyLock<[u32; 64]> =
    LazyLock::new(|| std::array::from_fn(|i| ((i as f64 + 1.0).sin().abs() * 4_294_967_296.0) as u32));

/// Returns the digest in upper-case hexadecimal.
pub fn hex(bytes: &[u8]) -> String {
    let (blocks, rest) = bytes.as_chunks::<64>();
    let mut tail = [0; 128];
    let tail = &mut tail[..if rest.len() < 56 { 64 } else { 128 }];
    tail[..rest.len()].copy_from_slice(rest);
    tail[rest.len()] = 0x80;
    let length_at = tail.len() - 8;
    tail[length_at..].copy_from_slice(&(bytes.len() as u64 * 8).to_le_bytes());
    let start = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476];
    let [a, b, c, d] = blocks.iter().chain(tail.as_chunks().0).fold(start, compress).map(u32::swap_bytes);
    format!("{a:08X}{b:08X}{c:08X}{d:08X}")
}

fn compress(state: [u32; 4], block: &[u8; 64]) -> [u32; 4] {
    let (words, sines) = (block.as_chunks::<4>().0, &*SINES);
    let step = |[a, b, c, d]: [u32; 4], i: usize, mixed: u32, word: usize| {
        let sum =
            a.wrapping_add(sines[i]).wrapping_add(u32::from_le_bytes(words[word % 16])).wrapping_add(mixed);
        [d, b.wrapping_add(sum.rotate_left(SHIFTS[i / 16][i % 4])), b, c]
    };
    let s = (0..16).fold(state, |s @ [_, b, c, d], i| step(s, i, (b & c) | (!b & d), i));
    let s = (16..32).fold(s, |s @ [_, b, c, d], i| step(s, i, (d & b) | (!d & c), 5 * i + 1));
    let s = (32..48).fold(s, |s @ [_, b, c, d], i| step(s, i, b ^ c ^ d, 3 * i + 5));
    let s = (48..64).fold(s, |s @ [_, b, c, d], i| step(s, i, c ^ (b | !d), 7 * i));
    std::array::from_fn(|i| state[i].wrapping_add(s[i]))
}
