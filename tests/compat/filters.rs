//! Differential test of SQL92 filters against Java's implementation, on random cases and on the saved ones. Each
//! difference is minimized and printed as a line for `broker/src/filter/judged.tsv`.
//!
//! `FILTER_PAIRS` sets the number of random cases (default 5000) and `FILTER_SEED` their seed.

mod generator;

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};

use broker::reads::filter::Program;
use testkit::random::Random;
use testkit::setting::setting;
use tests::java;

const KEPT: &str = include_str!("../../broker/src/reads/filter/judged.tsv");

/// An expression and the properties of a message, `name=value`.
#[derive(Clone)]
struct Case {
    expression: String,
    properties: Vec<String>,
}

#[test]
fn filters_say_what_java_says() {
    let mut judge = Judge::start();
    for line in KEPT.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (kept, case) = line.split_once('\t').expect("a verdict before each case");
        assert_eq!(judge.ask(case), kept, "Java's verdict has changed: {case}");
    }
    let (pairs, seed) = (setting("FILTER_PAIRS", 5_000), setting("FILTER_SEED", 1));
    let mut said = [0; 3];
    let mut differences = Vec::new();
    for index in 0..pairs {
        let case = generator::case(&mut Random::nth(seed, index));
        let java = judge.ask(&case.line());
        said[["refused", "no", "yes"]
            .iter()
            .position(|word| *word == java)
            .expect("one of three verdicts")] += 1;
        if java != case.verdict() {
            let case = smallest(case, |case| judge.ask(&case.line()) != case.verdict());
            let java = judge.ask(&case.line());
            differences.push(format!("{java}\t{}\t# ours: {}, number {index}", case.line(), case.verdict()));
        }
    }
    println!("{pairs} pairs of seed {seed}: {} refused, {} no, {} yes", said[0], said[1], said[2]);
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
    assert!(
        said.iter().all(|count| count * 10 >= pairs),
        "hardly one of the verdicts was asked for: {said:?}"
    );
}

impl Case {
    /// Formats the case as an input line for the Java program.
    fn line(&self) -> String {
        let fields = [std::slice::from_ref(&self.expression), &self.properties].concat();
        fields.iter().map(|field| field.replace('\n', "␊").replace('\t', "␉")).collect::<Vec<_>>().join("\t")
    }

    fn verdict(&self) -> &'static str {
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
fn smallest(mut case: Case, mut holds: impl FnMut(&Case) -> bool) -> Case {
    let mut length = case.expression.chars().count();
    while length > 0 {
        let mut at = 0;
        loop {
            let text: Vec<char> = case.expression.chars().collect();
            if at + length > text.len() {
                break;
            }
            let expression: String = text[..at].iter().chain(&text[at + length..]).collect();
            let less = Case { expression, ..case.clone() };
            if !less.expression.is_empty() && holds(&less) {
                case = less;
            } else {
                at += 1;
            }
        }
        length /= 2;
    }
    for at in (0..case.properties.len()).rev() {
        let mut less = case.clone();
        less.properties.remove(at);
        if holds(&less) {
            case = less;
        }
    }
    case
}

/// Runs `tests/compat/reference/src/main/java/Filters.java`, which prints one result line per input line.
struct Judge {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Judge {
    fn start() -> Judge {
        let mut command = java::program("Filters");
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("java starts");
        let input = process.stdin.take().expect("it is piped");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        Judge { process, input, output }
    }

    /// Returns Java's result for a case.
    fn ask(&mut self, case: &str) -> String {
        writeln!(self.input, "{case}").expect("the judge listens");
        let mut answer = String::new();
        self.output.read_line(&mut answer).expect("the judge answers");
        let (verdict, echo) = answer.trim_end_matches('\n').split_once('\t').expect("a verdict");
        assert_eq!(echo, case, "the judge has read something else");
        verdict.into()
    }
}

impl Drop for Judge {
    fn drop(&mut self) {
        // It may be in the middle of a line when a test fails.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
