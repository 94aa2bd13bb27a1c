//! Parses numbers as Java's `Integer`, `Long` and `Double` do.

/// Code points of the non-ASCII zero digits that Java accepts. Each is followed by the digits 1 to 9.
const ZEROS: &[u32] = &[
    0x0660, 0x06f0, 0x07c0, 0x0966, 0x09e6, 0x0a66, 0x0ae6, 0x0b66, 0x0be6, 0x0c66, 0x0ce6, 0x0d66, 0x0de6,
    0x0e50, 0x0ed0, 0x0f20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0,
    0x1c40, 0x1c50, 0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10,
];

/// Parses an integer: an optional sign followed by digits only.
pub fn integer(text: &str) -> Option<i64> {
    let (negative, digits) = sign(text);
    if digits.is_empty() {
        return None;
    }
    // Accumulates negatively, because `i64::MIN` has no positive counterpart.
    let below = digits.chars().try_fold(0i64, |sum, c| sum.checked_mul(10)?.checked_sub(digit(c)?))?;
    if negative { Some(below) } else { below.checked_neg() }
}

fn digit(c: char) -> Option<i64> {
    if let Some(digit) = c.to_digit(10) {
        return Some(digit as i64);
    }
    ZEROS.iter().map(|zero| (c as u32).wrapping_sub(*zero)).find(|digit| *digit < 10).map(i64::from)
}

/// Parses a floating-point number. Ignores surrounding whitespace and accepts `1e3`, `1.5f`, `0x1.8p1`, `NaN` and
/// `Infinity`.
pub fn double(text: &str) -> Option<f64> {
    let (negative, number) = sign(text.trim_matches(|c| c <= ' '));
    let size = match number.as_bytes() {
        b"NaN" => return Some(f64::NAN),
        b"Infinity" => f64::INFINITY,
        [b'0', b'x' | b'X', ..] => hexadecimal(&strip_type_suffix(number)[2..])?,
        [b'0'..=b'9' | b'.', ..] => strip_type_suffix(number).parse().ok()?,
        _ => return None,
    };
    Some(if negative { -size } else { size })
}

fn sign(text: &str) -> (bool, &str) {
    match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    }
}

fn strip_type_suffix(number: &str) -> &str {
    number.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(number)
}

/// Parses `1.8p1`: hexadecimal digits and a mandatory binary exponent.
fn hexadecimal(number: &str) -> Option<f64> {
    let (digits, power) = number.split_once(['p', 'P'])?;
    let (down, power) = sign(power);
    if power.is_empty() || !power.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }

    // The input is far shorter than 2^32 digits, so capping the exponent cannot change the result.
    let power = power.parse::<i64>().unwrap_or(i64::MAX).min(1 << 32);

    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }

    let mut bits = 0u64;
    let mut dropped = 0;
    for c in whole.chars().chain(fraction.chars()) {
        let digit = c.to_digit(16)? as u64;
        if bits >> 60 == 0 {
            bits = bits << 4 | digit;
        } else {
            // Beyond the available precision, but still needed to break ties in rounding.
            dropped += 4;
            bits |= u64::from(digit != 0);
        }
    }

    let exponent = if down { -power } else { power } + dropped - 4 * fraction.len() as i64;
    Some(scaled(bits, exponent))
}

/// Returns `bits` times two to the power of `exponent`, rounded half to even.
fn scaled(bits: u64, exponent: i64) -> f64 {
    if bits == 0 {
        return 0.0;
    }
    let highest = exponent + bits.ilog2() as i64;
    if highest > 1023 {
        return f64::INFINITY;
    }

    // Numbers below 2^-1022 have fewer than 53 bits.
    let highest = highest.max(-1022);
    let mantissa = match highest - 52 - exponent {
        left @ ..=0 => bits << -left,
        right @ 1..=64 => {
            let bits = bits as u128;
            let half = 1u128 << (right - 1);
            let floor = bits >> right;
            let rest = bits & (2 * half - 1);
            floor as u64 + u64::from(rest > half || rest == half && floor & 1 == 1)
        }
        _ => 0,
    };

    // The implicit leading bit of `mantissa`, if set, increments the exponent, and so does a rounding carry.
    f64::from_bits((((highest + 1022) as u64) << 52) + mantissa)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_are_parsed_as_in_java() {
        for (text, want) in [
            ("0", Some(0)),
            ("+007", Some(7)),
            ("-9223372036854775808", Some(i64::MIN)),
            ("9223372036854775808", None),
            ("", None),
            ("-", None),
            ("+-1", None),
            (" 1", None),
            ("1.0", None),
            ("１２", Some(12)),
            ("-٣", Some(-3)),
        ] {
            assert_eq!(integer(text), want, "{text}");
        }
    }

    #[test]
    fn doubles_are_parsed_as_in_java() {
        for (text, want) in [
            (" 1.5 ", 1.5),
            ("\t-.5e1\n", -5.0),
            ("5.", 5.0),
            ("1e3f", 1000.0),
            ("2D", 2.0),
            ("-Infinity", f64::NEG_INFINITY),
            ("1e999", f64::INFINITY),
            ("0x1.8p1", 3.0),
            ("0X.8P+1d", 1.0),
            ("-0x10p-1", -8.0),
            ("0x1.fffffffffffff8p0", 2.0),
            ("0x1.00000000000008p0", 1.0),
            ("0x1.000000000000080000000001p0", 1.0 + f64::EPSILON),
            ("0x1p-1074", f64::from_bits(1)),
            ("0x1p-1075", 0.0),
            ("0x1.8p-1075", f64::from_bits(1)),
            ("0x1p99999999999999999999", f64::INFINITY),
            ("0x1p-99999999999999999999", 0.0),
        ] {
            assert_eq!(double(text).map(f64::to_bits), Some(want.to_bits()), "{text}");
        }
        assert!(double("-NaN").unwrap().is_nan());
        for text in [
            "", " ", "-", "inf", "nan", "infinity", "1_0", "0x", "0x1", "0xp1", "0x1p", "1e", "+-1", "１",
            "1ff",
        ] {
            assert_eq!(double(text), None, "{text}");
        }
    }
}
