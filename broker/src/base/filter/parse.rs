//! Parses an SQL92 filter expression. Semantic checks are in [`super::compile`].
//!
//! Precedence, lowest first: `OR`, `AND`, `NOT`, a comparison, a sign. Unlike Java's parser, it rejects input after a
//! complete expression, because a filter that ignored it would skip messages.

use std::borrow::Cow;
use std::ops::Range;

/// Maximum length of an expression, in bytes.
pub const MAX_LENGTH: usize = 32 << 10;
/// Maximum number of names and constants, not counting the items of `IN` lists.
pub const MAX_OPERANDS: usize = 1_024;
/// Maximum nesting of parentheses, signs and `NOT`.
pub const MAX_DEPTH: usize = 64;

/// A syntax or validation error in a filter expression.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("character {character}: expected {expected}, found {found}")]
pub struct FilterError {
    /// Position of the error, counted from 1.
    pub character: usize,
    /// What is valid at this position.
    pub expected: String,
    /// The offending input.
    pub found: String,
}

impl FilterError {
    /// Creates an error that quotes the given byte range of `text`.
    pub(super) fn new(text: &str, span: &Range<usize>, expected: impl Into<String>) -> FilterError {
        const MAX_QUOTED: usize = 40;
        let input = &text[span.clone()];
        let found = match input.char_indices().nth(MAX_QUOTED) {
            _ if input.is_empty() => "the end".into(),
            Some((cut, _)) => format!("`{}...`", &input[..cut]),
            None => format!("`{input}`"),
        };
        FilterError { character: text[..span.start].chars().count() + 1, expected: expected.into(), found }
    }
}

/// A node of the syntax tree.
#[derive(Debug, Clone, PartialEq)]
pub struct Expr<'t> {
    /// Byte range in the source text.
    pub span: Range<usize>,
    /// The operator or literal.
    pub kind: Kind<'t>,
}

/// The kinds of syntax tree nodes. `not` marks the negated form of an operator.
#[derive(Debug, Clone, PartialEq)]
pub enum Kind<'t> {
    Name(&'t str),
    Text(Cow<'t, str>),
    Integer(i64),
    Decimal(f64),
    Bool(bool),
    Negate(Box<Expr<'t>>),
    Not(Box<Expr<'t>>),
    /// Joined by `AND`.
    All(Vec<Expr<'t>>),
    /// Joined by `OR`.
    Any(Vec<Expr<'t>>),
    Equal {
        sides: Box<[Expr<'t>; 2]>,
        not: bool,
    },
    IsNull {
        value: Box<Expr<'t>>,
        not: bool,
    },
    Order {
        relation: Relation,
        sides: Box<[Expr<'t>; 2]>,
    },
    /// `parts` are the value, the lower bound and the upper bound.
    Between {
        parts: Box<[Expr<'t>; 3]>,
        not: bool,
    },
    In {
        value: Box<Expr<'t>>,
        list: Vec<Cow<'t, str>>,
        not: bool,
    },
    Search {
        value: Box<Expr<'t>>,
        anchor: Anchor,
        text: Cow<'t, str>,
        not: bool,
    },
}

/// An ordering operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// Where a substring must occur: `CONTAINS`, `STARTSWITH` or `ENDSWITH`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Anchor {
    Anywhere,
    Start,
    End,
}

/// Parses an expression into a syntax tree.
pub fn parse(text: &str) -> Result<Expr<'_>, FilterError> {
    if text.len() > MAX_LENGTH {
        let end = text.floor_char_boundary(MAX_LENGTH);
        return Err(FilterError::new(text, &(end..text.len()), format!("the end after {MAX_LENGTH} bytes")));
    }
    let mut parser = Parser { text, token: Token::End, span: 0..0, previous_end: 0, depth: 0, operands: 0 };
    parser.advance()?;

    let expr = parser.any()?;
    parser.expect(Token::End, expected_after_condition(parser.token))?;
    Ok(expr)
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Token<'t> {
    End,
    Name(&'t str),
    /// A keyword, in capitals.
    Keyword(&'static str),
    /// A string literal without its enclosing quotes.
    Text(&'t str),
    Integer(&'t str),
    Decimal(&'t str),
    Symbol(&'static str),
}

struct Parser<'t> {
    text: &'t str,
    /// The lookahead token.
    token: Token<'t>,
    span: Range<usize>,
    /// End of the previous token, in bytes.
    previous_end: usize,
    depth: usize,
    operands: usize,
}

impl<'t> Parser<'t> {
    fn any(&mut self) -> Result<Expr<'t>, FilterError> {
        self.joined("OR", Self::all, Kind::Any)
    }

    fn all(&mut self) -> Result<Expr<'t>, FilterError> {
        self.joined("AND", Self::negation, Kind::All)
    }

    fn joined(
        &mut self,
        word: &'static str,
        member: fn(&mut Self) -> Result<Expr<'t>, FilterError>,
        kind: fn(Vec<Expr<'t>>) -> Kind<'t>,
    ) -> Result<Expr<'t>, FilterError> {
        let start = self.span.start;
        let first = member(self)?;
        if self.token != Token::Keyword(word) {
            return Ok(first);
        }

        let mut members = vec![first];
        while self.take(Token::Keyword(word))? {
            members.push(member(self)?);
        }
        Ok(self.expr(start, kind(members)))
    }

    fn negation(&mut self) -> Result<Expr<'t>, FilterError> {
        let start = self.span.start;
        if !self.take(Token::Keyword("NOT"))? {
            return self.comparison();
        }

        self.descend()?;
        let inner = self.negation()?;
        self.depth -= 1;
        Ok(self.expr(start, Kind::Not(Box::new(inner))))
    }

    fn comparison(&mut self) -> Result<Expr<'t>, FilterError> {
        let start = self.span.start;
        let left = self.unary()?;
        let relation = match self.token {
            Token::Symbol("<") => Some(Relation::Less),
            Token::Symbol("<=") => Some(Relation::LessOrEqual),
            Token::Symbol(">") => Some(Relation::Greater),
            Token::Symbol(">=") => Some(Relation::GreaterOrEqual),
            _ => None,
        };

        let kind = if let Some(relation) = relation {
            self.advance()?;
            Kind::Order { relation, sides: Box::new([left, self.unary()?]) }
        } else if let Token::Symbol(symbol @ ("=" | "<>")) = self.token {
            self.advance()?;
            Kind::Equal { sides: Box::new([left, self.unary()?]), not: symbol == "<>" }
        } else if self.take(Token::Keyword("IS"))? {
            let not = self.take(Token::Keyword("NOT"))?;
            self.expect(Token::Keyword("NULL"), "NULL")?;
            Kind::IsNull { value: Box::new(left), not }
        } else {
            let not = self.take(Token::Keyword("NOT"))?;
            if self.take(Token::Keyword("BETWEEN"))? {
                let low = self.unary()?;
                self.expect(Token::Keyword("AND"), "AND and the highest value")?;
                Kind::Between { parts: Box::new([left, low, self.unary()?]), not }
            } else if self.take(Token::Keyword("IN"))? {
                Kind::In { value: Box::new(left), list: self.list()?, not }
            } else if let Some(anchor) = self.search()? {
                Kind::Search { value: Box::new(left), anchor, text: self.string()?, not }
            } else if not {
                return Err(self.error("BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH"));
            } else {
                return Ok(left);
            }
        };
        Ok(self.expr(start, kind))
    }

    fn unary(&mut self) -> Result<Expr<'t>, FilterError> {
        self.descend()?;

        let start = self.span.start;
        let kind = match self.token {
            Token::Symbol("+") => {
                self.advance()?;
                self.unary()?.kind
            }
            Token::Symbol("-") => {
                self.advance()?;
                Kind::Negate(Box::new(self.unary()?))
            }
            Token::Symbol("(") => {
                self.advance()?;
                let inner = self.any()?;
                self.expect(Token::Symbol(")"), "an operator or )")?;
                inner.kind
            }
            _ => self.operand()?,
        };

        self.depth -= 1;
        Ok(self.expr(start, kind))
    }

    fn operand(&mut self) -> Result<Kind<'t>, FilterError> {
        let kind = match self.token {
            Token::Name(name) => Kind::Name(name),
            Token::Text(quoted) => Kind::Text(unquote(quoted)),
            Token::Integer(digits) => match digits.trim_end_matches(['l', 'L']).parse() {
                Ok(value) => Kind::Integer(value),
                Err(_) => return Err(self.error(format!("a whole number up to {}", i64::MAX))),
            },
            Token::Decimal(digits) => match digits.parse() {
                Ok(value) if value < f64::INFINITY => Kind::Decimal(value),
                _ => return Err(self.error("a decimal that fits a double")),
            },
            Token::Keyword("TRUE") => Kind::Bool(true),
            Token::Keyword("FALSE") => Kind::Bool(false),
            Token::Keyword("NULL") => return Err(self.error("a value (NULL is compared with IS NULL)")),
            _ => return Err(self.error("a property, a value or (")),
        };

        self.operands += 1;
        if self.operands > MAX_OPERANDS {
            return Err(self.error(format!("at most {MAX_OPERANDS} names and values")));
        }

        self.advance()?;
        Ok(kind)
    }

    fn search(&mut self) -> Result<Option<Anchor>, FilterError> {
        let anchor = match self.token {
            Token::Keyword("CONTAINS") => Anchor::Anywhere,
            Token::Keyword("STARTSWITH") => Anchor::Start,
            Token::Keyword("ENDSWITH") => Anchor::End,
            _ => return Ok(None),
        };
        self.advance()?;
        Ok(Some(anchor))
    }

    fn list(&mut self) -> Result<Vec<Cow<'t, str>>, FilterError> {
        self.expect(Token::Symbol("("), "( and a list of strings")?;
        let mut list = vec![self.string()?];
        while self.take(Token::Symbol(","))? {
            list.push(self.string()?);
        }
        self.expect(Token::Symbol(")"), ", or )")?;
        Ok(list)
    }

    fn string(&mut self) -> Result<Cow<'t, str>, FilterError> {
        let Token::Text(quoted) = self.token else { return Err(self.error("a string in single quotes")) };
        self.advance()?;
        Ok(unquote(quoted))
    }

    fn expr(&self, start: usize, kind: Kind<'t>) -> Expr<'t> {
        Expr { span: start..self.previous_end, kind }
    }

    fn descend(&mut self) -> Result<(), FilterError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(self.error(format!("at most {MAX_DEPTH} levels of nesting")));
        }
        Ok(())
    }

    fn take(&mut self, token: Token<'_>) -> Result<bool, FilterError> {
        let found = self.token == token;
        if found {
            self.advance()?;
        }
        Ok(found)
    }

    fn expect(&mut self, token: Token<'_>, expected: &str) -> Result<(), FilterError> {
        if self.take(token)? { Ok(()) } else { Err(self.error(expected)) }
    }

    fn error(&self, expected: impl Into<String>) -> FilterError {
        FilterError::new(self.text, &self.span, expected)
    }

    fn advance(&mut self) -> Result<(), FilterError> {
        self.previous_end = self.span.end;
        let mut start = self.span.end;
        while let length @ 1.. = skippable_len(&self.text[start..]) {
            start += length;
        }

        let rest = &self.text[start..];
        let Some((token, length)) = next_token(rest) else {
            let end = start + rest.chars().next().map_or(0, char::len_utf8);
            return Err(FilterError::new(self.text, &(start..end), expected_token_hint(rest)));
        };

        self.token = token;
        self.span = start..start + length;
        Ok(())
    }
}

/// Returns the length of the leading whitespace character or comment. An unterminated `/*` counts as 0.
fn skippable_len(rest: &str) -> usize {
    if rest.starts_with([' ', '\t', '\n', '\r', '\u{c}']) {
        1
    } else if rest.starts_with("--") {
        rest.find(['\n', '\r']).map_or(rest.len(), |end| end + 1)
    } else {
        rest.strip_prefix("/*").and_then(|comment| comment.find("*/")).map_or(0, |end| end + 4)
    }
}

fn next_token(rest: &str) -> Option<(Token<'_>, usize)> {
    const SYMBOLS: &[&str] = &["<>", "<=", ">=", "<", ">", "=", "(", ")", ",", "+", "-"];
    match rest.as_bytes().first() {
        None => Some((Token::End, 0)),
        Some(b'\'') => quoted(rest).map(|length| (Token::Text(&rest[1..length - 1]), length)),
        Some(b'0'..=b'9' | b'.') => number(rest),
        Some(b'a'..=b'z' | b'A'..=b'Z' | b'_' | b'$') => Some(name(rest)),
        Some(_) => SYMBOLS.iter().find(|s| rest.starts_with(**s)).map(|s| (Token::Symbol(s), s.len())),
    }
}

fn expected_after_condition(found: Token<'_>) -> &'static str {
    match found {
        Token::Name(name) if name.eq_ignore_ascii_case("LIKE") => {
            "STARTSWITH, ENDSWITH or CONTAINS in place of LIKE"
        }
        Token::Symbol("+" | "-") => {
            "a comparison (there is no arithmetic, and a name has only letters, digits, _ and $)"
        }
        _ => "AND, OR or the end",
    }
}

fn expected_token_hint(rest: &str) -> &'static str {
    match rest.as_bytes().first() {
        Some(b'\'') => "a closing quote after this one",
        Some(b'/') => "an operator, a value or a comment that ends in */",
        Some(b'!') => "an operator (unequal is written <>)",
        Some(b'"') => "an operator or a value (strings use single quotes)",
        _ => "an operator or a value",
    }
}

/// Returns the length of a string literal including its quotes. A doubled quote is an escape, unless no closing quote
/// follows it.
fn quoted(rest: &str) -> Option<usize> {
    let mut closed = None;
    let mut at = 1;
    while let Some(quote) = rest[at..].find('\'') {
        at += quote + 1;
        closed = Some(at);
        if !rest[at..].starts_with('\'') {
            break;
        }
        at += 1;
    }
    closed
}

fn unquote(quoted: &str) -> Cow<'_, str> {
    if quoted.contains('\'') { quoted.replace("''", "'").into() } else { quoted.into() }
}

/// Scans a number. An integer may have the suffix `L`.
fn number(rest: &str) -> Option<(Token<'_>, usize)> {
    let digits = |from: usize| rest[from..].bytes().take_while(u8::is_ascii_digit).count();
    let whole = digits(0);
    let mut end = whole;
    if rest[end..].starts_with('.') && whole + digits(end + 1) > 0 {
        end += 1 + digits(end + 1);
    }

    if end > 0 && rest[end..].starts_with(['e', 'E']) {
        let sign = usize::from(rest[end + 1..].starts_with(['+', '-']));
        if let power @ 1.. = digits(end + 1 + sign) {
            end += 1 + sign + power;
        }
    }

    if end > whole {
        return Some((Token::Decimal(&rest[..end]), end));
    }

    let end = whole + usize::from(rest[whole..].starts_with(['l', 'L']));
    (whole > 0).then(|| (Token::Integer(&rest[..end]), end))
}

fn name(rest: &str) -> (Token<'_>, usize) {
    const WORDS: &[&str] = &[
        "NOT",
        "AND",
        "OR",
        "BETWEEN",
        "IN",
        "TRUE",
        "FALSE",
        "NULL",
        "IS",
        "CONTAINS",
        "STARTSWITH",
        "ENDSWITH",
    ];

    let end = rest.bytes().take_while(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'$')).count();
    let name = &rest[..end];
    let word = WORDS.iter().find(|word| word.eq_ignore_ascii_case(name));
    (word.map_or(Token::Name(name), |word| Token::Keyword(word)), end)
}
