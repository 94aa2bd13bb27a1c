//! Differential test of SQL92 filters against Java's implementation, on random cases and on the saved ones. Gantry
//! rejects what Java misreads, and decides where Java's evaluation fails. But where Java finds an accepted expression true
//! or false, Gantry must agree. Each difference is minimized and printed as a line for `judged.tsv`.

mod generator;

use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Stdio};

use broker::base::filter::Program;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::java;
use tests::process::KillOnDrop;

const SAVED_CASES: &str = include_str!("../../broker/src/base/filter/judged.tsv");

/// An expression and the properties of a message, `name=value`.
#[derive(Clone)]
struct Case {
    expression: String,
    properties: Vec<String>,
}

#[test]
fn filters_agree_with_java_wherever_it_decides() {
    let mut oracle = JavaOracle::start();
    for line in SAVED_CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (expected, case) = line.split_once('\t').expect("a result before each case");
        assert_eq!(
            Some(&*oracle.evaluate(case)),
            expected.split('>').next(),
            "Java's result has changed: {case}"
        );
    }
    let pairs = size(5_000, 200_000);
    let seed = seed();
    let mut counts = [0; 3];
    let mut differences = Vec::new();
    for index in 0..pairs {
        let case = generator::case(&mut Random::nth(seed, index));
        let negated = Case { expression: format!("NOT ({}\n)", case.expression), ..case.clone() };
        let result = ["refused", "no", "yes"].iter().position(|word| *word == case.result());
        counts[result.expect("one of three results")] += 1;

        let mut is_skipped = |case: &Case| case.result() == "no" && oracle.evaluate(&case.line()) == "yes";
        if let Some(case) =
            [case, negated].into_iter().find(|case| !case.is_misread_by_java() && is_skipped(case))
        {
            let case = minimize(case, |case| !case.is_misread_by_java() && is_skipped(case));
            let java = oracle.evaluate(&case.line());
            differences.push(format!("{java}\t{}\t# ours: {}, number {index}", case.line(), case.result()));
        }
    }
    println!("{pairs} pairs of seed {seed}: {} refused, {} no, {} yes", counts[0], counts[1], counts[2]);
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
    assert!(
        counts.iter().all(|count| count * 10 >= pairs),
        "one result covers less than 10% of the cases: {counts:?}"
    );
}

impl Case {
    /// Formats the case as an input line for the Java program.
    fn line(&self) -> String {
        let fields = [std::slice::from_ref(&self.expression), &self.properties].concat();
        fields.iter().map(|field| field.replace('\n', "␊").replace('\t', "␉")).collect::<Vec<_>>().join("\t")
    }

    /// Java rounds long numbers, takes -0.0 for less than 0.0, reads `007` as 0, finds an empty string nowhere, and
    /// applies `NOT` to the first operand of a comparison.
    fn is_misread_by_java(&self) -> bool {
        let line = self.line();
        let has_long_number = line.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() > 15);
        if has_long_number || ["-0", "- 0", "E-324", "007", " ''"].iter().any(|part| line.contains(part)) {
            return true;
        }

        let text = self.expression.to_uppercase().replace("/* ' */", " ").replace("-- A = 1\n", " ");
        let is_operator = |rest: &str| {
            ["(", "NULL", "IN", "BETWEEN", "CONTAINS", "STARTSWITH", "ENDSWITH"]
                .iter()
                .any(|word| rest.starts_with(word))
        };
        text.split("NOT").skip(1).any(|rest| !is_operator(rest.trim_start()))
    }

    fn result(&self) -> &'static str {
        match Program::compile(&self.expression) {
            Err(_) => "refused",
            Ok(program) => {
                let properties = self.properties.iter().filter_map(|property| property.split_once('='));
                if program.matches(properties) { "yes" } else { "no" }
            }
        }
    }
}

/// Minimizes a case while the predicate stays true: removes parts of the expression, longest first, then properties.
fn minimize(mut case: Case, mut predicate: impl FnMut(&Case) -> bool) -> Case {
    let mut length = case.expression.chars().count();
    while length > 0 {
        let mut at = 0;
        loop {
            let text: Vec<char> = case.expression.chars().collect();
            if at + length > text.len() {
                break;
            }
            let expression: String = text[..at].iter().chain(&text[at + length..]).collect();
            let smaller = Case { expression, ..case.clone() };
            if !smaller.expression.is_empty() && predicate(&smaller) {
                case = smaller;
            } else {
                at += 1;
            }
        }
        length /= 2;
    }
    for at in (0..case.properties.len()).rev() {
        let mut smaller = case.clone();
        smaller.properties.remove(at);
        if predicate(&smaller) {
            case = smaller;
        }
    }
    case
}

/// Runs `tests/compat/reference/src/main/java/Filters.java`, which prints one result line per input line.
struct JavaOracle {
    _process: KillOnDrop,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl JavaOracle {
    fn start() -> JavaOracle {
        let mut command = java::program("Filters");
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("java starts");
        let input = process.stdin.take().expect("it is piped");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        JavaOracle { _process: KillOnDrop(process), input, output }
    }

    /// Returns Java's result for a case.
    fn evaluate(&mut self, case: &str) -> String {
        writeln!(self.input, "{case}").expect("the Java process accepts input");
        let mut response = String::new();
        self.output.read_line(&mut response).expect("the Java process responds");
        let (result, echo) = response.trim_end_matches('\n').split_once('\t').expect("a result");
        assert_eq!(echo, case, "the Java process echoed a different case");
        result.into()
    }
}
