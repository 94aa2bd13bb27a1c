//! Parses the blocks of a page that are marked `console`, and compares their output with real output.
//!
//! A line that starts with `$ ` is a command. The lines up to the next command are its standard output and standard error.
//! In them, `...` matches any text within the line, and runs of spaces match each other.
//!
//! | Command | It must print |
//! |---|---|
//! | one that ends by itself | exactly the shown lines, and exit with 0 |
//! | `gantry up`, or one whose last shown line is `^C` | every shown line, in any order and among others |

/// A command and the output that the page shows for it.
#[derive(Debug, PartialEq)]
pub struct Step {
    pub command: String,
    pub output: Vec<String>,
    /// Whether the reader stops the command with Ctrl-C.
    pub is_interrupted: bool,
}

/// Returns the language and the text of each fenced block.
pub fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap())
}

pub fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for line in blocks(page).filter(|(language, _)| *language == "console").flat_map(|(_, text)| text.lines())
    {
        if let Some(command) = line.strip_prefix("$ ") {
            steps.push(Step { command: command.to_owned(), output: Vec::new(), is_interrupted: false });
            continue;
        }
        let step = steps.last_mut().expect("a console block starts with a command");
        match line {
            "^C" => step.is_interrupted = true,
            _ => step.output.push(line.to_owned()),
        }
    }
    steps
}

impl Step {
    pub fn is_whole_output(&self, printed: &str) -> bool {
        printed.lines().count() == self.output.len()
            && self.output.iter().zip(printed.lines()).all(|(shown, line)| matches(shown, line))
    }

    /// Returns whether the output has the shown lines and no others, with any figures and in any order. A last line `...`
    /// allows others.
    pub fn is_like_output(&self, printed: &str) -> bool {
        let shown = Vec::from_iter(self.output.iter().map(|line| without_figures(line)));
        let printed = Vec::from_iter(printed.lines().map(without_figures));
        let has_all = shown.iter().all(|shown| printed.iter().any(|line| matches(shown, line)));
        has_all && (shown.len() == printed.len() || shown.last().is_some_and(|last| last == "..."))
    }

    pub fn is_part_of_output(&self, printed: &str) -> bool {
        self.output.iter().all(|shown| printed.lines().any(|line| matches(shown, line)))
    }
}

/// Replaces each run of numbers, times, ids and units by `#`. A name such as `order-17` stays.
fn without_figures(line: &str) -> String {
    const UNITS: [&str; 12] = ["ms", "s", "m", "min", "h", "d", "B", "KiB", "MiB", "GiB", "TiB", "%"];
    /// The forecast for a disk depends on the machine.
    const FORECASTS: [&str; 5] = ["in", "not", "expected", "now", "unknown"];

    let is_figure = |word: &str| {
        let word = word.trim_matches(['(', ')', ',', ':', ';', '+', '-']);
        let is_id = word.len() >= 32 && word.chars().all(|c| c.is_ascii_hexdigit());
        let is_number = word.starts_with(|c: char| c.is_ascii_digit()) && !word.contains('@');
        is_id || is_number || UNITS.contains(&word) || FORECASTS.contains(&word)
    };

    let mut words =
        Vec::from_iter(line.split_whitespace().map(|word| if is_figure(word) { "#" } else { word }));
    words.dedup_by(|a, b| *a == "#" && *b == "#");
    words.join(" ")
}

fn matches(shown: &str, line: &str) -> bool {
    let [shown, line] = [shown, line].map(|text| text.split_whitespace().collect::<Vec<_>>().join(" "));
    let Some((first, others)) = shown.split_once("...") else { return shown == line };
    let (middle, last) = others.rsplit_once("...").unwrap_or(("", others));
    let Some(inner) = line.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else { return false };
    middle.split("...").try_fold(inner, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

#[test]
fn a_wildcard_matches_any_text_and_nothing_else_may_differ() {
    for (shown, line, expected) in [
        ("lag  3", "lag 3", true),
        ("lag 3", "lag 30", false),
        ("stored ... at 0", "stored AB CD at 0", true),
        ("stored ... at 0", "stored AB at 01", false),
        ("a ... b ... c", "a 1 b 2 c", true),
        ("a ... b ... c", "a 1 x 2 c", false),
        ("aa...aa", "aaa", false),
    ] {
        assert_eq!(matches(shown, line), expected, "{shown} against {line}");
    }
}

#[test]
fn only_console_blocks_have_steps() {
    let steps = steps("```bash\n$ no\n```\ntext\n```console\n$ one\nb\na\n^C\n```\n");
    assert_eq!(
        steps,
        [Step { command: "one".into(), output: vec!["b".into(), "a".into()], is_interrupted: true }]
    );
    assert!(steps[0].is_part_of_output("a\nlog\nb\n") && !steps[0].is_part_of_output("a\n"));
    assert!(steps[0].is_whole_output("b\na\n") && !steps[0].is_whole_output("b\na\nmore\n"));
}
