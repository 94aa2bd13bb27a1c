//! Evaluation of JMS message selectors (Jakarta Messaging 3.8.1). No I/O.

mod parse;

use std::cmp::Ordering;

use super::error::Error;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Selector {
    text: String,
    condition: Option<Expr>,
}

/// The value of a header, a property or an expression.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Scalar<'a> {
    Unknown,
    Bool(bool),
    Long(i64),
    Double(f64),
    Text(&'a str),
    /// A property from a text-only protocol. It is coerced to the type of the other operand.
    Untyped(&'a str),
}

#[derive(Debug, Clone, PartialEq)]
enum Expr {
    Constant(Scalar<'static>),
    Text(String),
    Name(String),
    Not(Box<Expr>),
    /// The first operand, then operators of one precedence. Flat, so that a long chain needs no deep stack.
    Chain(Box<Expr>, Vec<(Operator, Expr)>),
    Between(Box<[Expr; 3]>),
    In(Box<Expr>, Vec<String>),
    Like(Box<Expr>, Vec<Wildcard>),
    IsNull(Box<Expr>),
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Operator {
    Or,
    And,
    Is(Ordering),
    IsNot(Ordering),
    Add,
    Subtract,
    Multiply,
    Divide,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Wildcard {
    Exactly(char),
    One,
    Many,
}

impl Selector {
    /// An empty text selects everything.
    pub fn parse(text: &str) -> Result<Selector, Error> {
        let text = text.trim();
        let condition = (!text.is_empty()).then(|| parse::parse(text)).transpose()?;
        Ok(Selector { text: text.to_owned(), condition })
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn selects<'a>(&'a self, lookup: &dyn Fn(&str) -> Scalar<'a>) -> bool {
        self.condition.as_ref().is_none_or(|condition| condition.value(lookup).truth() == Some(true))
    }
}

impl Expr {
    fn value<'a>(&'a self, lookup: &dyn Fn(&str) -> Scalar<'a>) -> Scalar<'a> {
        match self {
            Expr::Constant(value) => *value,
            Expr::Text(text) => Scalar::Text(text),
            Expr::Name(name) => lookup(name),
            Expr::Not(inner) => {
                inner.value(lookup).truth().map_or(Scalar::Unknown, |truth| Scalar::Bool(!truth))
            }
            Expr::Chain(first, rest) => rest.iter().fold(first.value(lookup), |left, (operator, right)| {
                operator.apply(left, right.value(lookup))
            }),
            Expr::Between(operands) => {
                let [value, low, high] = operands.each_ref().map(|operand| operand.value(lookup));
                let within = |side, bound| Operator::IsNot(side).apply(value, bound);
                Operator::And.apply(within(Ordering::Less, low), within(Ordering::Greater, high))
            }
            Expr::In(inner, list) => inner.value(lookup).test(|text| list.iter().any(|one| one == text)),
            Expr::Like(inner, pattern) => inner.value(lookup).test(|text| is_like(text, pattern)),
            Expr::IsNull(inner) => Scalar::Bool(inner.value(lookup) == Scalar::Unknown),
        }
    }
}

impl Operator {
    fn apply(self, left: Scalar<'_>, right: Scalar<'_>) -> Scalar<'static> {
        let logic = |decisive| match [left.truth(), right.truth()] {
            both if both.contains(&Some(decisive)) => Scalar::Bool(decisive),
            both if both.contains(&None) => Scalar::Unknown,
            _ => Scalar::Bool(!decisive),
        };
        let compute = |exact: fn(i64, i64) -> Option<i64>, approximate: fn(f64, f64) -> f64| {
            match left.long().zip(right.long()) {
                Some((a, b)) => exact(a, b).map(Scalar::Long),
                None => left.double().zip(right.double()).map(|(a, b)| Scalar::Double(approximate(a, b))),
            }
            .unwrap_or(Scalar::Unknown)
        };
        match self {
            Operator::Or => logic(true),
            Operator::And => logic(false),
            _ if left == Scalar::Unknown || right == Scalar::Unknown => Scalar::Unknown,
            Operator::Is(expected) => Scalar::Bool(compare(left, right, expected) == Some(expected)),
            Operator::IsNot(expected) => {
                Scalar::Bool(compare(left, right, expected).is_some_and(|is| is != expected))
            }
            Operator::Add => compute(i64::checked_add, |a, b| a + b),
            Operator::Subtract => compute(i64::checked_sub, |a, b| a - b),
            Operator::Multiply => compute(i64::checked_mul, |a, b| a * b),
            Operator::Divide => compute(i64::checked_div, |a, b| a / b),
        }
    }
}

/// Compares two values. Values of different types are incomparable, and only numbers are ordered.
fn compare(left: Scalar<'_>, right: Scalar<'_>, expected: Ordering) -> Option<Ordering> {
    let texts = || Some(left.text()?.cmp(right.text()?));
    let truths = || Some(left.truth()?.cmp(&right.truth()?));
    (texts().or_else(truths).filter(|_| expected.is_eq()))
        .or_else(|| Some(left.long()?.cmp(&right.long()?)))
        .or_else(|| left.double()?.partial_cmp(&right.double()?))
}

impl<'a> Scalar<'a> {
    fn truth(self) -> Option<bool> {
        if let Scalar::Bool(truth) = self { Some(truth) } else { self.parsed() }
    }

    fn long(self) -> Option<i64> {
        if let Scalar::Long(number) = self { Some(number) } else { self.parsed() }
    }

    fn double(self) -> Option<f64> {
        match self {
            Scalar::Long(number) => Some(number as f64),
            Scalar::Double(number) => Some(number),
            _ => self.parsed(),
        }
    }

    fn text(self) -> Option<&'a str> {
        if let Scalar::Text(text) | Scalar::Untyped(text) = self { Some(text) } else { None }
    }

    fn parsed<T: std::str::FromStr>(self) -> Option<T> {
        if let Scalar::Untyped(text) = self { text.parse().ok() } else { None }
    }

    fn test(self, holds: impl FnOnce(&str) -> bool) -> Scalar<'a> {
        if self == Scalar::Unknown { self } else { Scalar::Bool(self.text().is_some_and(holds)) }
    }
}

/// Matches a `LIKE` pattern. Backtracks only to the last `%`, so no pattern takes exponential time.
fn is_like(text: &str, pattern: &[Wildcard]) -> bool {
    let (mut text, mut pattern, mut retry) = (text.chars(), pattern.iter(), None);
    loop {
        let wanted = pattern.next();
        if wanted == Some(&Wildcard::Many) {
            retry = Some((text.clone(), pattern.clone()));
            continue;
        }
        match (wanted, text.next(), &mut retry) {
            (_, None, _) => return wanted.is_none(),
            (Some(Wildcard::One), ..) => {}
            (Some(Wildcard::Exactly(wanted)), Some(found), _) if *wanted == found => {}
            (.., None) => return false,
            (.., Some(from)) => {
                from.0.next();
                (text, pattern) = from.clone();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selects(text: &str) -> bool {
        Selector::parse(text).unwrap().selects(&|name| match name {
            "n" | "a.b" => Scalar::Long(8),
            "d" => Scalar::Double(7.5),
            "s" => Scalar::Text("größe_1's"),
            "digits" => Scalar::Text("8"),
            "untyped" => Scalar::Untyped("8"),
            "yes" => Scalar::Bool(true),
            _ => Scalar::Unknown,
        })
    }

    #[test]
    fn selectors_use_three_valued_logic() {
        let assert_cases = |cases: &str, wanted| {
            for case in cases.split("; ") {
                assert_eq!((selects(case), selects(&format!("NOT ({case})"))), wanted, "{case}");
            }
        };
        assert_cases(
            "yes; yes = true; d > 5; n = 8.0; n = 010; n = 0x8; n = 8L; d = .75e+1; \"a.b\" <= 8",
            (true, false),
        );
        assert_cases(
            "2 + n * 2 = 18; n - 2 - 1 = 5; n / 3 = 2; -n < +1; n > -9223372036854775808",
            (true, false),
        );
        assert_cases(
            "not s = 'x'; yes or yes and false; x = 1 OR yes; x IS NULL; n between 8 and 9 and yes",
            (true, false),
        );
        assert_cases(
            "s LIKE 'gr__e%'; s LIKE '%!_%''s' ESCAPE '!'; s NOT IN ('a', 'b'); untyped > 7.5; untyped = '8'",
            (true, false),
        );
        assert_cases(
            "digits = 8; digits <> 8; s > 'a'; s LIKE '%e'; s LIKE 'g'; x = 1 AND false; n NOT BETWEEN 1 AND 8",
            (false, true),
        );
        assert_cases(
            "x = 1; x <> 1; x + 1 > 0; x IN ('a'); x NOT LIKE 'a'; x = 1 AND yes; n / 0 = 1",
            (false, false),
        );
    }

    #[test]
    fn invalid_and_deeply_nested_selectors_are_rejected() {
        let deep = ["(".repeat(2000), "NOT ".repeat(1000), "-".repeat(2000)].map(|start| start + "n");
        let wrong =
            ["n n", "n != 1", "n =", "s = 'a", "s IN ()", "n NOT", "and", "s LIKE 'a!' ESCAPE '!'", "n = 1x"];
        for text in deep.iter().map(String::as_str).chain(wrong) {
            assert!(Selector::parse(text).is_err(), "{text}");
        }
        assert!(selects(&("1+".repeat(2000) + "1 = 2001")));
    }
}
