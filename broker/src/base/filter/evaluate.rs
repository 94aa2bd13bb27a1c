//! Evaluates a filter expression against a message. Follows RocketMQ where it differs from SQL: properties are strings
//! and are converted to the type of the other operand. If a conversion fails, the whole expression fails, unless an
//! `AND` or `OR` has already short-circuited.

use std::cmp::Ordering;

use super::numbers;
use super::parse::{Anchor, Relation};

/// Maximum number of distinct properties in an expression.
pub const MAX_NAMES: usize = 32;

/// A compiled filter expression.
#[derive(Debug, PartialEq)]
pub struct Program {
    pub(super) names: Vec<Box<str>>,
    pub(super) condition: Condition,
}

/// The value of an operand.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Value<'a> {
    /// A missing property, or `NULL`.
    Unknown,
    Bool(bool),
    /// A 32-bit integer. A string compared with it must also fit 32 bits.
    Int(i32),
    /// An integer that needs more than 32 bits.
    Long(i64),
    /// A number with a decimal point or an exponent.
    Double(f64),
    /// A property or a string.
    Text(&'a str),
}

/// An operand of a comparison.
#[derive(Debug, PartialEq)]
pub(super) enum Operand {
    Property(usize),
    Text(Box<str>),
    /// A numeric constant, or `Value::Unknown` for a negated string.
    Number(Value<'static>),
    Condition(Box<Condition>),
    /// A condition after a minus sign. Its value is unknown, but its evaluation can fail.
    Discarded(Box<Condition>),
}

/// A three-valued condition: true, false or unknown.
#[derive(Debug, PartialEq)]
pub(super) enum Condition {
    Constant(Option<bool>),
    /// A bare property: false if present, because it is a string, and unknown otherwise.
    Present(usize),
    Not(Box<Condition>),
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Equal(Box<[Operand; 2]>),
    Missing(Operand),
    Order(Relation, Box<[Operand; 2]>),
    /// `parts` are the value, the lower bound and the upper bound.
    Between {
        parts: Box<[Operand; 3]>,
        not: bool,
    },
    /// The list is sorted.
    In {
        property: usize,
        list: Vec<Box<str>>,
        not: bool,
    },
    Search {
        value: Operand,
        anchor: Anchor,
        text: Box<str>,
        not: bool,
    },
}

/// An evaluation error, where Java throws an exception.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failed;

/// Values of the referenced properties, in the order of the program's names.
type PropertyValues<'m> = [Option<&'m str>];

impl Program {
    /// Returns whether a message with these properties passes the filter. Does not allocate.
    pub fn matches<'m>(&self, properties: impl Iterator<Item = (&'m str, &'m str)>) -> bool {
        let mut found = [None; MAX_NAMES];
        // Java drops properties without a value, and of equal names it keeps the last.
        for (name, value) in properties.filter(|(_, value)| !value.is_empty()) {
            if let Some(at) = self.names.iter().position(|wanted| **wanted == *name) {
                found[at] = Some(value);
            }
        }

        self.condition.evaluate(&found) == Ok(Some(true))
    }
}

impl Condition {
    pub(super) fn negated(self) -> Condition {
        Condition::Not(Box::new(self))
    }

    fn evaluate(&self, found: &PropertyValues<'_>) -> Result<Option<bool>, Failed> {
        Ok(match self {
            Condition::Constant(truth) => *truth,
            Condition::Present(property) => found[*property].map(|_| false),
            Condition::Not(inner) => inner.evaluate(found)?.map(|truth| !truth),
            Condition::All(members) => {
                short_circuit(members.iter().map(|member| member.evaluate(found)), false)?
            }
            Condition::Any(members) => {
                short_circuit(members.iter().map(|member| member.evaluate(found)), true)?
            }
            Condition::Equal(sides) => match (sides[0].value(found)?, sides[1].value(found)?) {
                (Value::Unknown, Value::Unknown) => Some(true),
                (Value::Unknown, _) => None,
                (_, Value::Unknown) => Some(false),
                (left, right) => Some(compare(left, right)?.is_eq()),
            },
            Condition::Missing(operand) => Some(operand.value(found)? == Value::Unknown),
            Condition::Order(relation, sides) => {
                relation.evaluate(sides[0].value(found)?, &sides[1], found)?
            }
            Condition::Between { parts, not } => {
                let [value, low, high] = &**parts;
                let value = value.value(found)?;
                let bounds = if *not {
                    [(Relation::Less, low), (Relation::Greater, high)]
                } else {
                    [(Relation::GreaterOrEqual, low), (Relation::LessOrEqual, high)]
                };
                short_circuit(
                    bounds.iter().map(|(relation, bound)| relation.evaluate(value, bound, found)),
                    *not,
                )?
            }
            Condition::In { property, list, not } => found[*property]
                .map(|text| list.binary_search_by(|known| (**known).cmp(text)).is_ok() != *not),
            // As in Java, a search for the empty string is false even when negated.
            Condition::Search { text, .. } if text.is_empty() => Some(false),
            Condition::Search { value, anchor, text, not } => Some(match value.value(found)? {
                Value::Text(value) => anchor.has(value, text) != *not,
                _ => false,
            }),
        })
    }
}

/// Evaluates conditions from left to right and stops at the first that equals `decisive`: true for `OR`, false for
/// `AND`.
fn short_circuit(
    conditions: impl Iterator<Item = Result<Option<bool>, Failed>>,
    decisive: bool,
) -> Result<Option<bool>, Failed> {
    let mut unknown = false;
    for condition in conditions {
        match condition? {
            Some(truth) if truth == decisive => return Ok(Some(decisive)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok((!unknown).then_some(!decisive))
}

impl Relation {
    /// Compares numerically. Two strings are parsed as doubles. The right side is not evaluated if the left is unknown.
    fn evaluate(
        self,
        left: Value<'_>,
        right: &Operand,
        found: &PropertyValues<'_>,
    ) -> Result<Option<bool>, Failed> {
        if left == Value::Unknown {
            return Ok(None);
        }

        let order = match (left, right.value(found)?) {
            (_, Value::Unknown) => return Ok(None),
            (Value::Text(left), Value::Text(right)) => {
                let double = |text| numbers::double(text).map(Value::Double).ok_or(Failed);
                compare(double(left)?, double(right)?)?
            }
            (left, right) => compare(left, right)?,
        };

        Ok(Some(match self {
            Relation::Less => order.is_lt(),
            Relation::LessOrEqual => order.is_le(),
            Relation::Greater => order.is_gt(),
            Relation::GreaterOrEqual => order.is_ge(),
        }))
    }
}

impl Anchor {
    fn has(self, text: &str, part: &str) -> bool {
        match self {
            Anchor::Anywhere => text.contains(part),
            Anchor::Start => text.starts_with(part),
            Anchor::End => text.ends_with(part),
        }
    }
}

impl Operand {
    fn value<'v>(&'v self, found: &PropertyValues<'v>) -> Result<Value<'v>, Failed> {
        Ok(match self {
            Operand::Property(property) => found[*property].map_or(Value::Unknown, Value::Text),
            Operand::Text(text) => Value::Text(text),
            Operand::Number(number) => *number,
            Operand::Condition(inner) => inner.evaluate(found)?.map_or(Value::Unknown, Value::Bool),
            Operand::Discarded(inner) => {
                inner.evaluate(found)?;
                Value::Unknown
            }
        })
    }
}

/// Compares two known values. A string is converted to the type of the other value. A boolean compared with a number is
/// always less.
pub(super) fn compare(left: Value<'_>, right: Value<'_>) -> Result<Ordering, Failed> {
    Ok(match (left, right) {
        (Value::Text(left), Value::Text(right)) => left.cmp(right),
        (Value::Bool(_), Value::Text(_)) => return Err(Failed),
        (Value::Text(left), right) => compare(read_as(right, left)?, right)?,
        (left, Value::Text(right)) => compare(left, read_as(left, right)?)?,
        (Value::Bool(left), Value::Bool(right)) => left.cmp(&right),
        _ => match (left.integer(), right.integer()) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => match (left.double(), right.double()) {
                (Some(left), Some(right)) => left.total_cmp(&right),
                _ => Ordering::Less,
            },
        },
    })
}

/// Converts a string to the type of `other`.
fn read_as(other: Value<'_>, text: &str) -> Result<Value<'static>, Failed> {
    let integer = || numbers::integer(text).ok_or(Failed);
    Ok(match other {
        Value::Bool(_) => Value::Bool(text.eq_ignore_ascii_case("true")),
        Value::Int(_) => Value::Int(i32::try_from(integer()?).map_err(|_| Failed)?),
        Value::Long(_) => Value::Long(integer()?),
        Value::Double(_) => Value::Double(numbers::double(text).ok_or(Failed)?),
        Value::Text(_) | Value::Unknown => return Err(Failed),
    })
}

impl Value<'_> {
    fn integer(self) -> Option<i64> {
        match self {
            Value::Int(value) => Some(value.into()),
            Value::Long(value) => Some(value),
            _ => None,
        }
    }

    fn double(self) -> Option<f64> {
        match self {
            Value::Double(value) => Some(value),
            // Java also loses precision on a long.
            _ => self.integer().map(|value| value as f64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Results produced by Java RocketMQ. The file's header explains how.
    const JAVA_RESULTS: &str = include_str!("judged.tsv");

    #[test]
    fn messages_are_filtered_as_java_filters_them() {
        let cases = JAVA_RESULTS.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let mut wrong = Vec::new();
        for case in cases {
            let plain = case.replace('␊', "\n").replace('␉', "\t");
            let mut fields = case.split('\t').map(|field| field.replace('␊', "\n").replace('␉', "\t"));
            let (expected, expression) = (fields.next().unwrap(), fields.next().unwrap());
            let properties: Vec<String> = fields.collect();
            let program = Program::compile(&expression);
            let actual = program.map(|p| p.matches(properties.iter().filter_map(|p| p.split_once('='))));
            let actual = actual.map_or("refused", |wanted| if wanted { "yes" } else { "no" });
            if actual != expected {
                wrong.push(format!("{actual} instead of {plain}"));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}
