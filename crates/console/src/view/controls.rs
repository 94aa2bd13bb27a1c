//! Makes control and bidirectional characters visible. HTML escaping leaves them in place, and one U+202E in a tag or a
//! body would reverse the text that follows it. The router applies this to every page, so no field can be missed.

use admin::format::needs_escape;
use maud::Markup;

/// Returns a page's HTML with those characters written as escapes, such as `\u{202e}`. Line breaks and tabs stay. So do
/// the values of form fields, which must be submitted unchanged.
pub fn neutralize(page: Markup) -> String {
    let (mut html, mut is_field_value) = (String::with_capacity(page.0.len()), false);
    // maud escapes every quote in text, so the parts alternate between the outside and the inside of an attribute value.
    for (index, part) in page.0.split_inclusive('"').enumerate() {
        if is_field_value {
            html.push_str(part)
        } else {
            push_escaped(&mut html, part)
        }
        is_field_value = index % 2 == 0 && part.ends_with(" value=\"");
    }
    html
}

fn push_escaped(html: &mut String, text: &str) {
    for (index, character) in text.char_indices() {
        match character {
            '\n' | '\t' => html.push(character),
            '\r' if text[index..].starts_with("\r\n") => html.push(character),
            _ if needs_escape(character) => html.extend(character.escape_default()),
            _ => html.push(character),
        }
    }
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;

    #[test]
    fn text_and_labels_are_escaped_and_field_values_are_not() {
        let text = "\"\u{202e}\0\r订单\r\n\t value=";
        let escaped = "&quot;\\u{202e}\\u{0}\\r订单\r\n\t value=";
        assert_eq!(
            neutralize(html! { p title=(text) { (text) } input value="\u{202e}"; (text) }),
            format!("<p title=\"{escaped}\">{escaped}</p><input value=\"\u{202e}\">{escaped}")
        );
    }
}
