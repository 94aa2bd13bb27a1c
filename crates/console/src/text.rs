//! Text for viewers, in English and Chinese. Both are written side by side with [`t!`], so there is no catalogue.
//!
//! A [`Text`] holds both languages, because viewers share cached results and a preview is shown as HTML and as JSON.
//! Only HTML follows the viewer's language. JSON and logs are always English.

use std::cell::Cell;
use std::fmt::{self, Display};

use maud::Render;
use serde::{Serialize, Serializer};

use crate::language::Language;

mod errors;
mod groups;
mod health;
mod messages;
pub mod template;

/// Builds a [`Text`] from an English and a Chinese format string, which capture variables as `format!` does. Further
/// arguments have the form `name = value`. An argument that is a `Text` is inserted in the language of each string.
///
/// It does not compile if the second string is not Chinese, or if the two have different placeholders.
macro_rules! t {
    ($english:literal, $chinese:literal $(, $name:ident = $value:expr)* $(,)?) => {{
        const _: () = $crate::text::template::check($english, $chinese);
        $(let $name = &$value;)*
        $crate::text::Text::format(format_args!($english), format_args!($chinese))
    }};
}
pub(crate) use t;

/// Plain text in every language of the console. It is escaped when it is rendered.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Text {
    english: String,
    chinese: String,
}

/// A reason of another crate, whose `Display` is English. Implementations match without a wildcard, so that a new
/// variant does not compile until it is translated.
pub trait Translate: Display {
    fn chinese(&self) -> String;
}

thread_local! {
    /// The language of the string that [`Text::format`] is writing, which its arguments follow.
    static FORMATTING: Cell<Language> = const { Cell::new(Language::English) };
}

impl Text {
    /// Wraps text that is never translated: users' text, identifiers, and errors from servers.
    pub fn verbatim(text: impl Display) -> Text {
        let text = text.to_string();
        Text { english: text.clone(), chinese: text }
    }

    /// Returns a reason of another crate in both languages.
    pub fn of(reason: &impl Translate) -> Text {
        Text { english: reason.to_string(), chinese: reason.chinese() }
    }

    /// Concatenates texts with a separator between them.
    pub fn join(texts: impl IntoIterator<Item = Text>, separator: Text) -> Text {
        let (english, chinese): (Vec<_>, Vec<_>) =
            texts.into_iter().map(|text| (text.english, text.chinese)).unzip();
        Text { english: english.join(&separator.english), chinese: chinese.join(&separator.chinese) }
    }

    /// Formats both strings. Use [`t!`], which also checks them.
    pub fn format(english: fmt::Arguments, chinese: fmt::Arguments) -> Text {
        FORMATTING.set(Language::Chinese);
        let chinese = chinese.to_string();
        FORMATTING.set(Language::English);
        Text { english: english.to_string(), chinese }
    }

    pub fn english(&self) -> &str {
        &self.english
    }

    /// Returns the text in the language of the current request.
    pub fn localized(&self) -> &str {
        self.get(Language::current())
    }

    pub fn is_empty(&self) -> bool {
        self.english.is_empty()
    }

    fn get(&self, language: Language) -> &str {
        match language {
            Language::English => &self.english,
            Language::Chinese => &self.chinese,
        }
    }
}

impl Render for Text {
    fn render_to(&self, out: &mut String) {
        self.localized().render_to(out);
    }
}

impl Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.get(FORMATTING.get()).fmt(f)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.english.serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use maud::html;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn only_html_is_translated_and_arguments_are_escaped() {
        let name = "<Topic {state}>";
        let text = t!("{name} is {state}", "{name} 已{state}", state = t!("deleted", "删除"));
        let forms = async { (html! { (text) }.into_string(), json!(text), text.to_string()) };
        let english = "<Topic {state}> is deleted";
        assert_eq!(
            Language::Chinese.scope(forms).await,
            ("&lt;Topic {state}&gt; 已删除".to_owned(), json!(english), english.to_owned())
        );
    }
}
