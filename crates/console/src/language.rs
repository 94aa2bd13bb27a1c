//! Chooses the language of a request from `Accept-Language`, and makes it available while the request is handled.

/// A language of the console.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    #[default]
    English,
    /// Simplified Chinese.
    Chinese,
}

tokio::task_local! {
    static CURRENT: Language;
}

impl Language {
    /// Returns the language that an `Accept-Language` header prefers. Among equal weights the first one wins.
    pub fn negotiate(header: &str) -> Language {
        let accepted = header.split(',').filter_map(|entry| {
            let (tag, parameter) = entry.split_once(';').unwrap_or((entry, "q=1"));
            let weight: f32 = parameter.split_once('=')?.1.trim().parse().ok()?;
            Language::from_tag(tag.trim()).zip((weight > 0.0).then_some(weight))
        });
        let best = accepted.reduce(|best, next| if next.1 > best.1 { next } else { best });
        best.map(|(language, _)| language).unwrap_or_default()
    }

    /// Parses a language tag such as `zh-Hans-CN`. Its region and script are ignored.
    pub fn from_tag(tag: &str) -> Option<Language> {
        match tag.split(['-', '_']).next()?.to_ascii_lowercase().as_str() {
            "en" | "*" => Some(Language::English),
            "zh" => Some(Language::Chinese),
            _ => None,
        }
    }

    pub fn tag(self) -> &'static str {
        match self {
            Language::English => "en",
            Language::Chinese => "zh-CN",
        }
    }

    /// Returns the language of the request that is being handled, or English outside a request.
    pub fn current() -> Language {
        CURRENT.try_with(|language| *language).unwrap_or_default()
    }

    /// Runs a request's handler with this language as the current one.
    pub async fn scope<T>(self, handler: impl Future<Output = T>) -> T {
        CURRENT.scope(self, handler).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supported_language_with_the_highest_weight_is_chosen() {
        let chinese = [
            "zh",
            "zh-CN,zh;q=0.9,en;q=0.8",
            "ZH-hans",
            "zh-TW, en",
            "en;q=0.5, zh ; Q=0.8",
            "ja,zh;q=0.2,*;q=0.1",
        ];
        let english = [
            "",
            "*",
            "de",
            "en-US,zh",
            "zh;q=0.5,en",
            "zh;q=0",
            "zh;q=NaN",
            "zh;q",
            "zha",
            "zh;q=0.1,*;q=0.5",
        ];
        assert_eq!(chinese.map(Language::negotiate), [Language::Chinese; 6]);
        assert_eq!(english.map(Language::negotiate), [Language::English; 10]);
    }
}
