//! Explains errors that come from spaces which YAML does not accept as whitespace. Web pages, chat tools and CJK input
//! methods produce them. They are not replaced, because kubectl would read the same file differently.

use crate::problem::{Problem, Problems};

/// How many lines are tried as the cause. Each try reads the whole file again.
const MAX_TRIED_LINES: usize = 8;

/// Runs `read`. If it fails, and such a space indents a line or changes the outcome, the first problem names the
/// character and its line.
pub(crate) fn explain<T>(text: &str, read: impl Fn(&str) -> Result<T, Problems>) -> Result<T, Problems> {
    read(text).map_err(|mut problems| {
        let lines: Vec<&str> = text.split('\n').collect();
        let suspects: Vec<(usize, char)> =
            lines.iter().enumerate().filter_map(|(index, line)| Some((index, suspect(line)?))).collect();
        let matters = |index: usize| {
            let (mut changed, plain) =
                (lines.clone(), lines[index].replace(is_invisible, "").replace(is_other_space, " "));
            changed[index] = &plain;
            // An ideographic space may stand for two, so replacing it does not always restore the indentation.
            let is_indentation = lines[index].trim_start_matches(' ').starts_with(is_other_space);
            is_indentation || read(&changed.join("\n")).err().as_ref() != Some(&problems)
        };
        if let Some((index, space)) = suspects.iter().take(MAX_TRIED_LINES).find(|(index, _)| matters(*index))
        {
            problems.0.insert(0, Problem::plain("", describe(index + 1, *space, suspects.len() - 1)));
        }
        problems
    })
}

/// Returns the first such space of a line, unless it is in a comment.
fn suspect(line: &str) -> Option<char> {
    let code = line.split(" #").next().filter(|code| !code.starts_with('#'))?;
    code.chars().find(|letter| is_other_space(*letter) || is_invisible(*letter))
}

fn is_other_space(letter: char) -> bool {
    letter.is_whitespace() && !letter.is_ascii()
}

fn is_invisible(letter: char) -> bool {
    matches!(letter, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

fn describe(line: usize, space: char, other_lines: usize) -> String {
    let (name, remedy) = match space {
        '\u{a0}' => ("a no-break space", "replace it with an ordinary space"),
        '\u{3000}' => ("an ideographic (full-width) space", "replace it with ordinary spaces"),
        _ if is_invisible(space) => ("a zero-width space", "delete it"),
        _ => ("a typographic space", "replace it with an ordinary space"),
    };
    let others = match other_lines {
        0 => String::new(),
        1 => " (1 other line has such a character)".to_owned(),
        more => format!(" ({more} other lines have such characters)"),
    };
    format!("line {line} has {name} (U+{:04X}), which YAML reads as text; {remedy}{others}", u32::from(space))
}
