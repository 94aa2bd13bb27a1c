//! Compiles an SQL92 filter expression into a [`Program`]: rejects what has no meaning, and assigns an index to each
//! referenced property.

use super::evaluate::{Condition, Operand};
use super::numbers::Number;
use super::parse::{Expr, FilterError, Kind, parse};
use crate::base::filter::evaluate::{MAX_NAMES, Program};

impl Program {
    /// Parses and validates an expression.
    ///
    /// # Errors
    /// The expression is invalid, or it exceeds a limit on length, depth or number of names.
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
            Kind::Name(_) => {
                return Err(self.error(expr, "a comparison, such as = TRUE or IS NOT NULL after the name"));
            }
            Kind::Bool(truth) => Condition::Constant(*truth),
            Kind::Not(inner) => self.condition(inner)?.negated(),
            Kind::All(members) => Condition::All(self.conditions(members)?),
            Kind::Any(members) => Condition::Any(self.conditions(members)?),
            Kind::Equal { sides, not } => {
                let [left, right] = &**sides;
                let equal = Condition::Equal(Box::new([self.operand(left)?, self.operand(right)?]));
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
                self.check_range(low, high)?;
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
        match &expr.kind {
            Kind::Text(text) => Ok(Operand::Text((&**text).into())),
            Kind::Bool(truth) => Ok(Operand::Bool(*truth)),
            _ => self.number(expr).map_err(|error| match expr.kind {
                Kind::Name(_) | Kind::Negate(_) => error,
                _ => self.error(expr, "a property or a value"),
            }),
        }
    }

    /// Compiles an operand of `<`, `<=`, `>`, `>=` or `BETWEEN`.
    fn number(&mut self, expr: &Expr<'_>) -> Result<Operand, FilterError> {
        match expr.kind {
            Kind::Name(name) => self.property(expr, name).map(Operand::Property),
            _ => {
                constant(expr).map(Operand::Number).ok_or_else(|| self.error(expr, "a number or a property"))
            }
        }
    }

    /// Rejects an empty range between two constants.
    fn check_range(&self, low: &Expr<'_>, high: &Expr<'_>) -> Result<(), FilterError> {
        match (constant(low), constant(high)) {
            (Some(from), Some(to)) if to.compare(from).is_lt() => {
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

/// Returns the value of a numeric constant with its signs applied.
fn constant(expr: &Expr<'_>) -> Option<Number> {
    match &expr.kind {
        Kind::Integer(value) => Some(Number::Integer((*value).into())),
        Kind::Decimal(value) => Some(Number::Decimal(*value)),
        Kind::Negate(inner) => Some(-constant(inner)?),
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
                "a LIKE 'E%'",
                "character 3: expected STARTSWITH, ENDSWITH or CONTAINS in place of LIKE, found `LIKE`",
            ),
            (
                "a + 1 > 100",
                "character 3: expected a comparison (there is no arithmetic, and a name has only letters, digits, _ and $), found `+`",
            ),
            ("a = 1 b = 2", "character 7: expected AND, OR or the end, found `b`"),
            ("a = b = c", "character 7: expected AND, OR or the end, found `=`"),
            ("-a < 1", "character 1: expected a number or a property, found `-a`"),
            (
                "a = 1 AND vip",
                "character 11: expected a comparison, such as = TRUE or IS NOT NULL after the name, found `vip`",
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
        let nested = |levels: usize| "(".repeat(levels - 1) + "TRUE" + &")".repeat(levels - 1);
        let negated = |levels: usize| "NOT ".repeat(levels - 1) + "TRUE";
        let operands = |count: usize| vec!["TRUE"; count].join(" OR ");
        let names = |count: usize| (0..count).map(|n| format!("a{n} = 1")).collect::<Vec<_>>().join(" OR ");
        let long = |length: usize| format!("a = '{}'", "x".repeat(length - 6));
        type Expressions<'e> = &'e dyn Fn(usize) -> String;
        let cases: [(Expressions<'_>, usize, &str); 5] = [
            (&nested, MAX_DEPTH, "at most 64 levels of nesting"),
            (&negated, MAX_DEPTH, "at most 64 levels of nesting"),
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
