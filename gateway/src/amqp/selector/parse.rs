//! Recursive descent parser for selectors, from the lowest precedence to the highest.

use std::cmp::Ordering::{Equal, Greater, Less};

use super::Operator::{self, Add, And, Divide, Is, IsNot, Multiply, Or, Subtract};
use super::{Expr, Scalar, Wildcard};
use crate::amqp::error::{Condition, Error, ensure};

const MAX_BYTES: usize = 4096;
const MAX_DEPTH: usize = 32;
const KEYWORDS: [&str; 9] = ["NULL", "NOT", "AND", "OR", "BETWEEN", "LIKE", "IN", "IS", "ESCAPE"];
const COMPARISONS: [(&str, Operator); 6] = [
    ("<>", IsNot(Equal)),
    ("<=", IsNot(Greater)),
    (">=", IsNot(Less)),
    ("=", Is(Equal)),
    ("<", Is(Less)),
    (">", Is(Greater)),
];

pub fn parse(text: &str) -> Result<Expr, Error> {
    ensure!(
        text.len() <= MAX_BYTES,
        InvalidField,
        "the selector has {} bytes, the limit is {MAX_BYTES}",
        text.len()
    );
    let mut parser = Parser { rest: text, depth: 0 };
    let parsed = parser.or();
    ensure!(parser.depth <= MAX_DEPTH, InvalidField, "the selector is nested more than {MAX_DEPTH} deep");
    parsed.filter(|_| parser.rest.is_empty()).ok_or_else(|| {
        let at = text.len() - parser.rest.len();
        Condition::InvalidField.error(format_args!("the selector is invalid at byte {at}: {text}"))
    })
}

struct Parser<'a> {
    /// Never starts with white space.
    rest: &'a str,
    depth: usize,
}

impl<'a> Parser<'a> {
    fn or(&mut self) -> Option<Expr> {
        self.chain(&[("OR", Or)], |parser| parser.chain(&[("AND", And)], Self::not))
    }

    fn not(&mut self) -> Option<Expr> {
        if self.eat("NOT") { Some(Expr::Not(self.nested(Self::not)?.into())) } else { self.predicate() }
    }

    fn predicate(&mut self) -> Option<Expr> {
        let left = self.chain(&COMPARISONS, Self::sum)?;
        let (is_null, is_negated) = (self.eat("IS"), self.eat("NOT"));
        let predicate = if is_null {
            self.expect("NULL")?;
            Expr::IsNull(left.into())
        } else if self.eat("BETWEEN") {
            let low = self.sum()?;
            self.expect("AND")?;
            Expr::Between([left, low, self.sum()?].into())
        } else if self.eat("IN") {
            Expr::In(left.into(), self.list()?)
        } else if self.eat("LIKE") {
            Expr::Like(left.into(), self.pattern()?)
        } else {
            return (!is_negated).then_some(left);
        };
        Some(if is_negated { Expr::Not(predicate.into()) } else { predicate })
    }

    fn sum(&mut self) -> Option<Expr> {
        self.chain(&[("+", Add), ("-", Subtract)], |parser| {
            parser.chain(&[("*", Multiply), ("/", Divide)], Self::operand)
        })
    }

    fn operand(&mut self) -> Option<Expr> {
        if let Some(sign) = self.operator(&[("+", Add), ("-", Subtract)]) {
            return Some(Expr::Chain(
                Expr::Constant(Scalar::Long(0)).into(),
                vec![(sign, self.nested(Self::operand)?)],
            ));
        }
        if self.eat("(") {
            return self.nested(Self::or).filter(|_| self.eat(")"));
        }
        match self.rest.chars().next()? {
            '\'' => self.quoted('\'').map(Expr::Text),
            '"' => self.quoted('"').map(Expr::Name),
            '0'..='9' | '.' => self.number().map(Expr::Constant),
            _ if self.eat("TRUE") => Some(Expr::Constant(Scalar::Bool(true))),
            _ if self.eat("FALSE") => Some(Expr::Constant(Scalar::Bool(false))),
            _ => {
                let name = self.word();
                let is_name =
                    !name.is_empty() && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(name));
                is_name.then(|| Expr::Name(self.take(name.len()).to_owned()))
            }
        }
    }

    /// Parses a numeric literal in Java syntax.
    fn number(&mut self) -> Option<Scalar<'static>> {
        let mut text = String::new();
        for next in self.rest.chars() {
            let is_exponent = "+-".contains(next) && text.ends_with('e') && !text.starts_with("0x");
            if !(next.is_ascii_alphanumeric() || next == '.' || is_exponent) {
                break;
            }
            text.push(next.to_ascii_lowercase());
        }
        self.take(text.len());
        let whole = text.strip_suffix('l').unwrap_or(&text);
        let exact = match whole.strip_prefix("0x") {
            Some(hex) => i64::from_str_radix(hex, 16),
            None => i64::from_str_radix(whole, if whole.starts_with('0') { 8 } else { 10 }),
        };
        exact.ok().map(Scalar::Long).or_else(|| match text.strip_suffix('f') {
            Some(float) => float.parse::<f32>().ok().map(|float| Scalar::Double(float.into())),
            None => text.strip_suffix('d').unwrap_or(&text).parse().ok().map(Scalar::Double),
        })
    }

    fn list(&mut self) -> Option<Vec<String>> {
        self.expect("(")?;
        let mut list = vec![self.quoted('\'')?];
        while self.eat(",") {
            list.push(self.quoted('\'')?);
        }
        self.eat(")").then_some(list)
    }

    fn pattern(&mut self) -> Option<Vec<Wildcard>> {
        let text = self.quoted('\'')?;
        let escape = if self.eat("ESCAPE") { Some(self.quoted('\'')?.parse::<char>().ok()?) } else { None };
        let (mut characters, mut pattern) = (text.chars(), Vec::new());
        while let Some(next) = characters.next() {
            pattern.push(match next {
                _ if Some(next) == escape => Wildcard::Exactly(characters.next()?),
                '%' => Wildcard::Many,
                '_' => Wildcard::One,
                _ => Wildcard::Exactly(next),
            });
        }
        Some(pattern)
    }

    fn quoted(&mut self, quote: char) -> Option<String> {
        let mut text = String::new();
        loop {
            let (part, rest) = self.rest.strip_prefix(quote)?.split_once(quote)?;
            text.push_str(part);
            self.rest = rest.trim_start();
            if !rest.starts_with(quote) {
                return Some(text);
            }
            text.push(quote);
        }
    }

    fn chain(
        &mut self,
        operators: &[(&str, Operator)],
        operand: fn(&mut Self) -> Option<Expr>,
    ) -> Option<Expr> {
        let (first, mut rest) = (operand(self)?, Vec::new());
        while let Some(operator) = self.operator(operators) {
            rest.push((operator, operand(self)?));
        }
        Some(if rest.is_empty() { first } else { Expr::Chain(first.into(), rest) })
    }

    fn nested(&mut self, rule: fn(&mut Self) -> Option<Expr>) -> Option<Expr> {
        self.depth += 1;
        let inner = (self.depth <= MAX_DEPTH).then(|| rule(self))??;
        self.depth -= 1;
        Some(inner)
    }

    fn operator(&mut self, operators: &[(&str, Operator)]) -> Option<Operator> {
        operators.iter().find(|(token, _)| self.eat(token)).map(|(_, operator)| *operator)
    }

    fn expect(&mut self, token: &str) -> Option<()> {
        self.eat(token).then_some(())
    }

    fn eat(&mut self, token: &str) -> bool {
        let is_next = match self.word() {
            "" => self.rest.starts_with(token),
            word => word.eq_ignore_ascii_case(token),
        };
        if is_next {
            self.take(token.len());
        }
        is_next
    }

    fn word(&self) -> &'a str {
        self.rest.split(|next: char| !next.is_alphanumeric() && !"_$".contains(next)).next().unwrap_or("")
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest.trim_start();
        taken
    }
}
