//! Compiles an SQL92 filter expression into a [`Program`]: runs RocketMQ's static checks and assigns an index to each
//! referenced property.

use super::evaluate::{Condition, Operand, Value, compare};
use super::parse::{Expr, FilterError, Kind, parse};
use crate::base::filter::evaluate::{MAX_NAMES, Program};

impl Program {
    /// Parses and validates an expression.
    ///
    /// # Errors
    /// Java rejects the expression, or it exceeds a limit on length, depth or number of names.
    pub fn compile(text: &str) -> Result<Program, FilterError> {
        let mut compiler = Compiler { text, names: Vec::new() };
        let condition = compiler.condition(&parse(text)?)?;
        Ok(Program { names: compiler.names, condition })
    }
}

struct Compiler<'t> {
    text: &'t str,
    names: Vec<Box<str>>,
}

impl Compiler<'_> {
    fn condition(&mut self, expr: &Expr<'_>) -> Result<Condition, FilterError> {
        Ok(match &expr.kind {
            Kind::Name(name) => Condition::Present(self.property(expr, name)?),
            Kind::Bool(truth) => Condition::Constant(*truth),
            Kind::Not(inner) => self.condition(inner)?.negated(),
            Kind::All(members) => Condition::All(self.conditions(members)?),
            Kind::Any(members) => Condition::Any(self.conditions(members)?),
            Kind::Equal { sides, not } => {
                let equal = Condition::Equal(Box::new(self.equal_sides(sides)?));
                if *not { equal.negated() } else { equal }
            }
            Kind::IsNull { value, not } => {
                let missing = Condition::Missing(self.operand(value)?);
                if *not { missing.negated() } else { missing }
            }
            Kind::Order { relation, sides } => {
                let [left, right] = &**sides;
                Condition::Order(*relation, Box::new([self.number(left)?, self.number(right)?]))
            }
            Kind::Between { parts, not } => {
                let [value, low, high] = &**parts;
                let parts = Box::new([self.number(value)?, self.number(low)?, self.number(high)?]);
                if !not {
                    self.check_range(low, high)?;
                }
                Condition::Between { parts, not: *not }
            }
            Kind::In { value, list, not } => {
                let Kind::Name(name) = value.kind else {
                    return Err(self.error(value, "the name of a property before IN"));
                };
                let mut list: Vec<Box<str>> = list.iter().map(|text| (&**text).into()).collect();
                list.sort_unstable();
                Condition::In { property: self.property(value, name)?, list, not: *not }
            }
            Kind::Search { value, anchor, text, not } => {
                let value = self.operand(value)?;
                Condition::Search { value, anchor: *anchor, text: (&**text).into(), not: *not }
            }
            Kind::Text(_) | Kind::Integer(_) | Kind::Decimal(_) | Kind::Negate(_) => {
                return Err(self.error(expr, "a condition"));
            }
        })
    }

    fn conditions(&mut self, members: &[Expr<'_>]) -> Result<Vec<Condition>, FilterError> {
        members.iter().map(|member| self.condition(member)).collect()
    }

    fn operand(&mut self, expr: &Expr<'_>) -> Result<Operand, FilterError> {
        Ok(match &expr.kind {
            Kind::Name(name) => Operand::Property(self.property(expr, name)?),
            Kind::Text(text) => Operand::Text((&**text).into()),
            Kind::Integer(_) | Kind::Decimal(_) => Operand::Number(constant(expr).unwrap_or(Value::Unknown)),
            Kind::Negate(inner) => match (constant(expr), self.operand(inner)?) {
                (Some(number), _) => Operand::Number(number),
                // Only constants can be negated. Anything else is unknown, but its evaluation can still fail.
                (None, Operand::Condition(inner) | Operand::Discarded(inner)) => Operand::Discarded(inner),
                (None, _) => Operand::Number(Value::Unknown),
            },
            _ => Operand::Condition(Box::new(self.condition(expr)?)),
        })
    }

    /// Compiles an operand of `<`, `<=`, `>`, `>=` or `BETWEEN`.
    fn number(&mut self, expr: &Expr<'_>) -> Result<Operand, FilterError> {
        match expr.kind {
            Kind::Name(_) | Kind::Integer(_) | Kind::Decimal(_) | Kind::Negate(_) => self.operand(expr),
            _ => Err(self.error(expr, "a number or a property")),
        }
    }

    fn equal_sides(&mut self, sides: &[Expr<'_>; 2]) -> Result<[Operand; 2], FilterError> {
        let [left, right] = sides;
        if let Some(null) = sides.iter().find(|side| side.kind == Kind::Bool(None)) {
            return Err(self.error(null, "a value (NULL is compared with IS NULL)"));
        }

        let truth_first = matches!(left.kind, Kind::Bool(_));
        if truth_first && matches!(right.kind, Kind::Text(_) | Kind::Integer(_) | Kind::Decimal(_)) {
            return Err(self.error(right, "TRUE, FALSE or a property"));
        }

        Ok([self.operand(left)?, self.operand(right)?])
    }

    /// Rejects an empty range between two unsigned constants.
    fn check_range(&self, low: &Expr<'_>, high: &Expr<'_>) -> Result<(), FilterError> {
        let plain = |expr: &Expr<'_>| if let Kind::Negate(_) = expr.kind { None } else { constant(expr) };
        match (plain(low), plain(high)) {
            (Some(from), Some(to)) if compare(to, from).is_ok_and(|order| order.is_lt()) => {
                Err(self.error(high, "a number that is not below the first one"))
            }
            _ => Ok(()),
        }
    }

    fn property(&mut self, expr: &Expr<'_>, name: &str) -> Result<usize, FilterError> {
        if let Some(known) = self.names.iter().position(|known| **known == *name) {
            return Ok(known);
        }
        if self.names.len() == MAX_NAMES {
            return Err(self.error(expr, &format!("at most {MAX_NAMES} different properties")));
        }

        self.names.push(name.into());
        Ok(self.names.len() - 1)
    }

    fn error(&self, expr: &Expr<'_>, expected: &str) -> FilterError {
        FilterError::new(self.text, &expr.span, expected)
    }
}

/// Returns the value of a numeric constant with its signs applied. An integer is an `Int` if it fits, as in Java.
fn constant(expr: &Expr<'_>) -> Option<Value<'static>> {
    match &expr.kind {
        Kind::Integer(value) => Some(i32::try_from(*value).map_or(Value::Long(*value), Value::Int)),
        Kind::Decimal(value) => Some(Value::Double(*value)),
        Kind::Negate(inner) => match constant(inner)? {
            Value::Int(value) => Some(Value::Int(-value)),
            Value::Long(value) => Some(Value::Long(-value)),
            Value::Double(value) => Some(Value::Double(-value)),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::parse::{MAX_DEPTH, MAX_LENGTH, MAX_OPERANDS};
    use super::*;

    #[test]
    fn errors_report_position_and_expected_token() {
        for (text, want) in [
            ("a >", "character 4: expected a property, a value or (, found the end"),
            ("é = 1", "character 1: expected an operator or a value, found `é`"),
            ("a = 'é' AND b != 1", "character 15: expected an operator (unequal is written <>), found `!`"),
            (
                "a = \"x\"",
                "character 5: expected an operator or a value (strings use single quotes), found `\"`",
            ),
            ("a = 'x", "character 5: expected a closing quote after this one, found `'`"),
            ("(a = 1", "character 7: expected an operator or ), found the end"),
            ("a > 'x'", "character 5: expected a number or a property, found `'x'`"),
            (
                "a = 1 OR b = NULL",
                "character 14: expected a value (NULL is compared with IS NULL), found `NULL`",
            ),
            (
                "a > 0.0",
                "character 5: expected a decimal above 0 that fits a double (zero is written 0), found `0.0`",
            ),
            ("a IN (1)", "character 7: expected a string in single quotes, found `1`"),
            (
                "a BETWEEN 5 AND 1",
                "character 17: expected a number that is not below the first one, found `1`",
            ),
            (
                "'a very long string that somebody has written here' AND TRUE",
                "character 1: expected a condition, found `'a very long string that somebody has wr...`",
            ),
        ] {
            assert_eq!(Program::compile(text).unwrap_err().to_string(), want);
        }
    }

    #[test]
    fn limits_are_inclusive() {
        let nested = |levels: usize| "(".repeat(levels - 1) + "a" + &")".repeat(levels - 1);
        // The first comparison nests nothing.
        let chained = |links: usize| "a = TRUE".to_string() + &" = TRUE".repeat(links);
        let operands = |count: usize| vec!["a"; count].join(" OR ");
        let names = |count: usize| (0..count).map(|n| format!("a{n}")).collect::<Vec<_>>().join(" OR ");
        let long = |length: usize| format!("a = '{}'", "x".repeat(length - 6));
        type Expressions<'e> = &'e dyn Fn(usize) -> String;
        let cases: [(Expressions<'_>, usize, &str); 5] = [
            (&nested, MAX_DEPTH, "at most 64 levels of nesting"),
            (&chained, MAX_DEPTH, "at most 64 levels of nesting"),
            (&operands, MAX_OPERANDS, "at most 1024 names and values"),
            (&names, MAX_NAMES, "at most 32 different properties"),
            (&long, MAX_LENGTH, "the end after 32768 bytes"),
        ];
        for (expression, limit, expected) in cases {
            assert_eq!(Program::compile(&expression(limit)).err(), None);
            assert_eq!(Program::compile(&expression(limit + 1)).unwrap_err().expected, expected);
        }
    }
}
