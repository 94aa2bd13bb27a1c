//! Numbers in filters. They are compared by value, whatever their notation.

use std::cmp::Ordering;
use std::ops::Neg;

/// Code points of the non-ASCII zero digits that Java accepts. Each is followed by the digits 1 to 9.
const ZEROS: &[u32] = &[
    0x0660, 0x06f0, 0x07c0, 0x0966, 0x09e6, 0x0a66, 0x0ae6, 0x0b66, 0x0be6, 0x0c66, 0x0ce6, 0x0d66, 0x0de6,
    0x0e50, 0x0ed0, 0x0f20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0,
    0x1c40, 0x1c50, 0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10,
];

/// A number, which is never NaN. Integers are exact, because ids often have more digits than a double.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Number {
    Integer(i128),
    Decimal(f64),
}

impl Number {
    /// Reads a property. Surrounding whitespace is ignored, and so is a type suffix as in `1.5f`.
    pub fn parse(text: &str) -> Option<Number> {
        let text = text.trim();
        if let Some(value) = integer(text) {
            return Some(Number::Integer(value));
        }

        let value: f64 = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text).parse().ok()?;
        (!value.is_nan()).then_some(Number::Decimal(value))
    }

    pub fn compare(self, other: Number) -> Ordering {
        let by_doubles = |left: f64, right: f64| left.partial_cmp(&right).expect("a number is never NaN");
        match (self, other) {
            (Number::Integer(left), Number::Integer(right)) => left.cmp(&right),
            (Number::Decimal(left), Number::Decimal(right)) => by_doubles(left, right),
            // If the doubles are equal, the decimal is a whole number, and the integer may have been rounded.
            (Number::Integer(left), Number::Decimal(right)) => {
                by_doubles(left as f64, right).then(left.cmp(&(right as i128)))
            }
            (Number::Decimal(_), Number::Integer(_)) => other.compare(self).reverse(),
        }
    }
}

impl Neg for Number {
    type Output = Number;

    fn neg(self) -> Number {
        match self {
            Number::Integer(value) => Number::Integer(-value),
            Number::Decimal(value) => Number::Decimal(-value),
        }
    }
}

/// Parses an optional sign followed by digits only.
fn integer(text: &str) -> Option<i128> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let size = digits.chars().try_fold(0i128, |sum, c| sum.checked_mul(10)?.checked_add(digit(c)?.into()))?;
    (!digits.is_empty()).then_some(if text.starts_with('-') { -size } else { size })
}

fn digit(c: char) -> Option<u32> {
    c.to_digit(10)
        .or_else(|| ZEROS.iter().map(|zero| (c as u32).wrapping_sub(*zero)).find(|digit| *digit < 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_compare_by_value() {
        for (left, want, right) in [
            ("150.50", Ordering::Greater, "100"),
            ("3000000000", Ordering::Greater, "100"),
            (" +007\n", Ordering::Equal, "7.0"),
            ("1E+3", Ordering::Equal, "1000"),
            ("1.5f", Ordering::Equal, "1.5"),
            ("-0.0", Ordering::Equal, "0"),
            ("１２", Ordering::Equal, "12"),
            ("-٣", Ordering::Less, "-2.5"),
            ("9007199254740993", Ordering::Greater, "9007199254740992"),
            ("9007199254740992.0", Ordering::Less, "9007199254740993"),
            ("-Infinity", Ordering::Less, "-99999999999999999999"),
        ] {
            let order = Number::parse(left).unwrap().compare(Number::parse(right).unwrap());
            assert_eq!(order, want, "{left} and {right}");
        }
        for text in ["", " ", "-", "NaN", "1_0", "1,5", "0x1", "1e", "+-1", "1ff"] {
            assert_eq!(Number::parse(text), None, "{text}");
        }
    }
}
