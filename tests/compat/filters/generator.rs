//! Generates random filter expressions, mostly valid, and message properties to evaluate them on.

use testkit::random::Random;

use crate::filters::Case;

const NAMES: &[&str] = &["a", "b", "c", "TAGS", "$x_1"];
/// Identifiers that resemble keywords or literals.
const ODD_NAMES: &[&str] = &["A", "_", "$", "nothing", "is_null", "inn", "TRUE1", "e5", "L", "NaN"];
const NUMBERS: &[&str] = &[
    "0",
    "1",
    "2",
    "5",
    "7L",
    "007",
    "2147483647",
    "2147483648",
    "9223372036854775807",
    "0.5",
    "1.0",
    "2.5",
    "5.",
    ".5",
    "1e2",
    "3E+9",
];
const REJECTED_NUMBERS: &[&str] = &["0.0", "1e999", "9223372036854775808"];
const TEXTS: &[&str] = &["''", "'x'", "'xy'", "'1'", "'it''s'", "'true'", "'ä'", "'-- x'", "'a'"];
const VALUES: &[&str] = &[
    "",
    "0",
    "-0",
    "1",
    "+1",
    "01",
    "2",
    "5",
    "-5",
    "7",
    "1.0",
    "0.5",
    "2.5",
    ".5",
    "1e2",
    "100",
    " 5 ",
    "2147483647",
    "2147483648",
    "-2147483649",
    "9223372036854775807",
    "9223372036854775808",
    "Infinity",
    "-Infinity",
    "5f",
    "٥",
    "true",
    "TRUE",
    "false",
    "x",
    "xy",
    "X",
    "it's",
    "ä",
    "a x",
    "-",
];
const SYMBOLS: &[&str] =
    &["=", "<>", "<", "<=", ">", ">=", "+", "-", "(", ")", ",", "!=", "/", ";", "'", "é", "%"];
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

/// Parts of a number, in order: sign, digits, fraction, exponent, type suffix.
const SIGNS: &[&str] = &["", "", "", "-", "+", " "];
const FRACTIONS: &[&str] = &["", "", "", ".", ".0", ".5", ".25", ".000001"];
const POWERS: &[&str] = &["", "", "", "", "e0", "E3", "e-3", "e+18", "e308", "E-324", "e"];
const TYPES: &[&str] = &["", "", "", "", "L", "l", "f", "D"];
/// Parts of a string. The emoji is two UTF-16 code units in Java.
const PIECES: &[&str] = &[
    "a", "A", "b", "x", "1", "0", ".", "-", " ", "%", "_", "é", "e\u{301}", "ß", "😀", "\\", "\"", "=", "--",
    "/*",
];

/// Generates a numeric property value.
fn number(random: &mut Random) -> String {
    let digits = match random.below(5) {
        0 => String::new(),
        // Near the limits of the numeric types.
        1 => {
            let edge = *random.pick(&[1i128 << 31, 1 << 32, 1 << 53, 1 << 63, 1 << 64]);
            (edge + random.below(5) as i128 - 2).to_string()
        }
        2 => random.bits().to_string(),
        _ => random.below(300).to_string(),
    };
    let lists = [SIGNS, FRACTIONS, POWERS, TYPES];
    let [sign, fraction, power, kind] = lists.map(|list| *random.pick(list));
    [sign, &digits, fraction, power, kind].concat()
}

/// Generates a string.
fn text(random: &mut Random) -> String {
    (0..random.below(5)).map(|_| *random.pick(PIECES)).collect()
}

/// Generates a property value.
fn value(random: &mut Random) -> String {
    match random.below(6) {
        0 | 1 => number(random),
        2 => text(random),
        _ => random.pick(VALUES).to_string(),
    }
}

/// Generates an expression and message properties.
pub fn case(random: &mut Random) -> Case {
    let mut expression = Expression { random, parts: Vec::new() };
    expression.condition(3);
    if expression.random.one_in(6) {
        expression.corrupt();
    }
    let Expression { parts, .. } = expression;
    let mut text = String::new();
    for part in parts {
        let separator = match random.below(60) {
            0 => "",
            1 => "\n",
            2 => " /* ' */ ",
            3 => " -- a = 1\n",
            _ => " ",
        };
        text = text + &part + separator;
    }
    let count = random.below(6);
    let properties = (0..count).map(|_| format!("{}={}", name(random), value(random))).collect();
    Case { expression: text.trim_end().into(), properties }
}

fn name(random: &mut Random) -> &'static str {
    let names = if random.one_in(12) { ODD_NAMES } else { NAMES };
    names[random.below(names.len())]
}

struct Expression<'r> {
    random: &'r mut Random,
    parts: Vec<String>,
}

impl Expression<'_> {
    fn push_words(&mut self, words: &str) {
        self.parts.extend(words.split(' ').map(|word| match self.random.below(20) {
            0 => word.to_lowercase(),
            _ => word.into(),
        }));
    }

    fn one_of(&mut self, words: &[&str]) {
        let word = *self.random.pick(words);
        self.parts.push(word.into());
    }

    fn name(&mut self) {
        let name = name(self.random);
        self.parts.push(name.into());
    }

    fn text(&mut self) {
        let text = match self.random.below(3) {
            0 => format!("'{}'", text(self.random).replace('\'', "''")),
            1 if self.random.one_in(2) => format!("'{}'", number(self.random)),
            _ => self.random.pick(TEXTS).to_string(),
        };
        self.parts.push(text);
    }

    fn maybe(&mut self, word: &str) {
        if self.random.one_in(3) {
            self.push_words(word);
        }
    }

    fn condition(&mut self, depth: usize) {
        match self.random.below(if depth == 0 { 6 } else { 10 }) {
            0..4 => self.comparison(depth),
            4 => self.test(depth),
            5 => match self.random.below(4) {
                0 => self.name(),
                1 => self.one_of(&["TRUE", "FALSE", "NULL"]),
                _ => self.comparison(depth),
            },
            6 | 7 => {
                self.condition(depth - 1);
                for _ in 0..=self.random.below(2) {
                    self.one_of(&["AND", "OR"]);
                    self.condition(depth - 1);
                }
            }
            _ => {
                self.maybe("NOT");
                self.push_words("(");
                self.condition(depth - 1);
                self.push_words(")");
            }
        }
    }

    fn comparison(&mut self, depth: usize) {
        if self.random.one_in(2) {
            self.side(depth);
            self.one_of(&["=", "<>"]);
            self.side(depth);
        } else {
            self.number();
            self.one_of(&["<", "<=", ">", ">="]);
            self.number();
        }
        // Occasionally chain another comparison.
        match self.random.below(24) {
            0 => {
                self.one_of(&["=", "<>", "<", ">="]);
                self.side(depth);
            }
            1 => self.push_words("IS NULL"),
            _ => {}
        }
    }

    fn test(&mut self, depth: usize) {
        match self.random.below(4) {
            0 => {
                self.side(depth);
                self.push_words("IS");
                self.maybe("NOT");
                self.push_words("NULL");
            }
            1 => {
                self.number();
                self.maybe("NOT");
                self.push_words("BETWEEN");
                self.number();
                self.push_words("AND");
                self.number();
            }
            2 => {
                self.name();
                self.maybe("NOT");
                self.push_words("IN (");
                self.text();
                for _ in 0..self.random.below(6) {
                    self.push_words(",");
                    self.text();
                }
                self.push_words(")");
            }
            _ => {
                self.side(depth);
                self.maybe("NOT");
                self.one_of(&["CONTAINS", "STARTSWITH", "ENDSWITH"]);
                self.text();
            }
        }
    }

    /// Generates an operand of `=`, of any type.
    fn side(&mut self, depth: usize) {
        match self.random.below(12) {
            0..5 => self.name(),
            5 | 6 => self.text(),
            7 => self.one_of(&["TRUE", "FALSE"]),
            8 if depth > 0 => {
                self.maybe("-");
                self.push_words("(");
                self.condition(depth - 1);
                self.push_words(")");
            }
            _ => self.number(),
        }
    }

    /// Generates an operand of `<`, usually numeric.
    fn number(&mut self) {
        match self.random.below(60) {
            0 => self.one_of(REJECTED_NUMBERS),
            1 => self.text(),
            2..30 => self.name(),
            30..34 => {
                self.one_of(&["-", "+", "- -"]);
                self.number();
            }
            34..46 => {
                let number = number(self.random);
                self.parts.push(number);
            }
            _ => self.one_of(NUMBERS),
        }
    }

    /// Drops, doubles or replaces a few parts.
    fn corrupt(&mut self) {
        for _ in 0..=self.random.below(2) {
            let at = self.random.below(self.parts.len());
            let list = *self.random.pick(&[NAMES, NUMBERS, TEXTS, SYMBOLS, WORDS]);
            let other = self.random.pick(list).to_string();
            match self.random.below(3) {
                0 if self.parts.len() > 1 => drop(self.parts.remove(at)),
                1 => self.parts.insert(at, other),
                _ => self.parts[at] = other,
            }
        }
    }
}
