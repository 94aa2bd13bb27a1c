//! Evaluates a filter expression against a message. Properties are strings, and are converted to the type of the other
//! operand. A comparison with a property that is missing, or that is no number, is unknown.

use std::cmp::Ordering;

use super::numbers::Number;
use super::parse::{Anchor, Relation};

/// Maximum number of distinct properties in an expression.
pub const MAX_NAMES: usize = 32;

/// A compiled filter expression.
#[derive(Debug, PartialEq)]
pub struct Program {
    pub(super) names: Vec<Box<str>>,
    pub(super) condition: Condition,
}

/// The value of an operand that is not a missing property.
#[derive(Debug, Clone, Copy)]
enum Value<'a> {
    Bool(bool),
    Number(Number),
    /// A property or a string.
    Text(&'a str),
}

/// An operand of a comparison.
#[derive(Debug, PartialEq)]
pub(super) enum Operand {
    Property(usize),
    Text(Box<str>),
    Number(Number),
    Bool(bool),
}

/// A three-valued condition: true, false or unknown.
#[derive(Debug, PartialEq)]
pub(super) enum Condition {
    Constant(bool),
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

        self.condition.evaluate(&found) == Some(true)
    }
}

impl Condition {
    pub(super) fn negated(self) -> Condition {
        Condition::Not(Box::new(self))
    }

    /// Returns `None` for unknown.
    fn evaluate(&self, found: &PropertyValues<'_>) -> Option<bool> {
        match self {
            Condition::Constant(truth) => Some(*truth),
            Condition::Not(inner) => inner.evaluate(found).map(|truth| !truth),
            Condition::All(members) => {
                short_circuit(members.iter().map(|member| member.evaluate(found)), false)
            }
            Condition::Any(members) => {
                short_circuit(members.iter().map(|member| member.evaluate(found)), true)
            }
            // SQL has unknown for any missing side, but that would skip messages which a Java broker delivers.
            Condition::Equal(sides) => match (sides[0].value(found), sides[1].value(found)) {
                (None, None) => Some(true),
                (None, Some(_)) => None,
                (Some(_), None) => Some(false),
                (Some(left), Some(right)) => left.equals(right),
            },
            Condition::Missing(operand) => Some(operand.value(found).is_none()),
            Condition::Order(relation, sides) => relation.evaluate(&sides[0], &sides[1], found),
            Condition::Between { parts, not } => {
                let [value, low, high] = &**parts;
                let bounds = [(Relation::GreaterOrEqual, low), (Relation::LessOrEqual, high)];
                let checks = bounds.iter().map(|(relation, bound)| relation.evaluate(value, bound, found));
                short_circuit(checks, false).map(|is_inside| is_inside != *not)
            }
            Condition::In { property, list, not } => found[*property]
                .map(|text| list.binary_search_by(|known| (**known).cmp(text)).is_ok() != *not),
            Condition::Search { value, anchor, text, not } => Some(match value.value(found) {
                Some(Value::Text(value)) => anchor.has(value, text) != *not,
                _ => false,
            }),
        }
    }
}

/// Evaluates conditions from left to right and stops at the first that equals `decisive`: true for `OR`, false for
/// `AND`.
fn short_circuit(conditions: impl Iterator<Item = Option<bool>>, decisive: bool) -> Option<bool> {
    let mut unknown = false;
    for condition in conditions {
        match condition {
            Some(truth) if truth == decisive => return Some(decisive),
            Some(_) => {}
            None => unknown = true,
        }
    }
    (!unknown).then_some(!decisive)
}

impl Relation {
    fn evaluate(self, left: &Operand, right: &Operand, found: &PropertyValues<'_>) -> Option<bool> {
        let order = left.value(found)?.compare_numbers(right.value(found)?)?;
        Some(match self {
            Relation::Less => order.is_lt(),
            Relation::LessOrEqual => order.is_le(),
            Relation::Greater => order.is_gt(),
            Relation::GreaterOrEqual => order.is_ge(),
        })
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
    fn value<'v>(&'v self, found: &PropertyValues<'v>) -> Option<Value<'v>> {
        match self {
            Operand::Property(property) => found[*property].map(Value::Text),
            Operand::Text(text) => Some(Value::Text(text)),
            Operand::Number(number) => Some(Value::Number(*number)),
            Operand::Bool(truth) => Some(Value::Bool(*truth)),
        }
    }
}

impl Value<'_> {
    fn equals(self, other: Value<'_>) -> Option<bool> {
        match (self, other) {
            (Value::Text(left), Value::Text(right)) => Some(left == right),
            (Value::Bool(left), Value::Bool(right)) => Some(left == right),
            (Value::Bool(truth), Value::Text(text)) | (Value::Text(text), Value::Bool(truth)) => {
                Some(text.eq_ignore_ascii_case("true") == truth)
            }
            (Value::Bool(_), Value::Number(_)) | (Value::Number(_), Value::Bool(_)) => Some(false),
            _ => self.compare_numbers(other).map(Ordering::is_eq),
        }
    }

    fn compare_numbers(self, other: Value<'_>) -> Option<Ordering> {
        Some(self.number()?.compare(other.number()?))
    }

    fn number(self) -> Option<Number> {
        match self {
            Value::Number(number) => Some(number),
            Value::Text(text) => Number::parse(text),
            Value::Bool(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Results produced by Java RocketMQ. The file's header explains how.
    const JAVA_RESULTS: &str = include_str!("judged.tsv");

    /// Each case begins with Java's result. Where ours differs, `>` and our result follow.
    #[test]
    fn saved_cases_have_their_results() {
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
            if Some(actual) != expected.rsplit('>').next() {
                wrong.push(format!("{actual} instead of {plain}"));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    #[test]
    fn a_filter_selects_what_it_says() {
        for (expression, properties, want) in [
            ("amount > 100", "amount=150.50", true),
            ("amount > 100", "amount=3000000000", true),
            ("amount > 100", "amount=99.99", false),
            ("amount = 100", "amount=100.00", true),
            ("amount > 0.0", "amount=0.01", true),
            ("amount BETWEEN 1 AND 200", "amount=150.50", true),
            ("amount > 100 OR region = 'EU'", "amount=none,region=EU", true),
            ("NOT amount > 100", "amount=none", false),
            ("NOT region = 'EU'", "region=US", true),
            ("NOT region = 'EU' AND amount > 1", "region=US,amount=1", false),
            ("TRUE = vip -- a comment", "vip=true", true),
        ] {
            let entries = properties.split(',').filter_map(|entry| entry.split_once('='));
            assert_eq!(
                Program::compile(expression).unwrap().matches(entries),
                want,
                "{expression}: {properties}"
            );
        }
    }
}
