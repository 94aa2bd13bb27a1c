//! Collects settings from a file, the environment and flags, in increasing order of precedence.

use std::path::{Path, PathBuf};

use settings::encoding::Decoded;
use settings::{ENV_PREFIX, SyntaxError};

/// An error while collecting settings.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file is missing or unreadable.
    #[error("read configuration {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The OS error.
        source: std::io::Error,
    },
    /// The file starts like JSON, but is not valid.
    #[error("read configuration {}: {problem}", path.display())]
    Json {
        /// The file.
        path: PathBuf,
        /// A description of the error.
        problem: String,
    },
    /// The file is not in `.properties` form.
    #[error("read configuration {}: {source}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The line and the problem.
        source: SyntaxError,
    },
    /// A flag is not of the form `key=value`.
    #[error("--set {0}: allowed is key=value, as in --set listenPort=9876")]
    Flag(String),
}

/// Collects settings in increasing order of precedence, as [`super::Reader`] expects: those in `file`, then every
/// variable of `env` that starts with [`ENV_PREFIX`] (under its own name), then `sets`. Pass `std::env::vars()` as
/// `env`.
///
/// # Errors
/// The file cannot be read or parsed, or a flag has no `=`. The process should not start.
pub fn load(
    file: Option<&Path>,
    env: impl IntoIterator<Item = (String, String)>,
    sets: &[String],
) -> Result<Vec<(String, String)>, LoadError> {
    let mut pairs = match file {
        Some(path) => read_file(path)?,
        None => Vec::new(),
    };
    let mut variables: Vec<_> = env.into_iter().filter(|(name, _)| name.starts_with(ENV_PREFIX)).collect();
    variables.sort();
    pairs.extend(variables);
    for flag in sets {
        match flag.split_once('=') {
            Some((key, value)) if !key.trim().is_empty() => {
                pairs.push((key.trim().to_owned(), value.trim().to_owned()));
            }
            _ => return Err(LoadError::Flag(flag.clone())),
        }
    }
    Ok(pairs)
}

/// Reads a properties file that changes while the server runs, by the stricter rules of [`settings::parse`].
pub(crate) fn reload(path: &Path) -> Result<Vec<(String, String)>, LoadError> {
    settings::parse(&read(path)?).map_err(|source| LoadError::Syntax { path: path.to_owned(), source })
}

pub(super) fn read_file(path: &Path) -> Result<Vec<(String, String)>, LoadError> {
    let bytes = read(path)?;
    let decoded = Decoded::new(&bytes);
    match as_json(&decoded.text) {
        Some(json) => {
            parse_json(json, &decoded).map_err(|problem| LoadError::Json { path: path.to_owned(), problem })
        }
        None => settings::parse_startup(&bytes)
            .map_err(|source| LoadError::Syntax { path: path.to_owned(), source }),
    }
}

fn read(path: &Path) -> Result<Vec<u8>, LoadError> {
    std::fs::read(path).map_err(|source| LoadError::Read { path: path.to_owned(), source })
}

/// Returns the text after any leading comments, if it starts like a JSON object.
pub(super) fn as_json(text: &str) -> Option<&str> {
    let is_comment =
        |line: &&str| matches!(line.trim_ascii_start().chars().next(), None | Some('#' | '/' | '*'));
    let skipped = text.split_inclusive('\n').take_while(is_comment).map(str::len).sum();
    Some(&text[skipped..]).filter(|rest| rest.trim_ascii_start().starts_with('{'))
}

/// Parses the format of Apache RocketMQ's `rmq-proxy.json`.
fn parse_json(text: &str, file: &Decoded) -> Result<Vec<(String, String)>, String> {
    let object = protocol::json::parse(text.as_bytes()).map_err(|error| error.to_string())?;
    let given = object.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    let pairs = given.map(|(key, value)| match value.as_str() {
        Some(text) => (key.clone(), text.trim().to_owned()),
        None => (key.clone(), value.to_string()),
    });
    let pairs = Vec::from_iter(pairs);

    match pairs.iter().find(|(key, value)| file.is_damaged(key) || file.is_damaged(value)) {
        Some((key, _)) => Err(format!("the setting {key} is not valid UTF-8; save the file as UTF-8")),
        None => Ok(pairs),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_override_the_environment_which_overrides_the_file() {
        let file = std::env::temp_dir().join(format!("gantry-sources-{}.properties", std::process::id()));
        std::fs::write(&file, "listenPort=1\n").unwrap();
        let env = [("GANTRY_LISTEN_PORT", "2"), ("PATH", "/bin")].map(|(k, v)| (k.to_owned(), v.to_owned()));
        let pairs = load(Some(&file), env, &["listenPort = 3".to_owned()]);
        std::fs::remove_file(&file).unwrap();
        let expected = [("listenPort", "1"), ("GANTRY_LISTEN_PORT", "2"), ("listenPort", "3")];
        assert_eq!(pairs.unwrap(), expected.map(|(k, v)| (k.to_owned(), v.to_owned())));
    }

    #[test]
    fn errors_name_the_missing_file_and_the_bad_flag() {
        let missing = load(Some(Path::new("/nowhere/broker.properties")), [], &[]).unwrap_err();
        assert!(missing.to_string().starts_with("read configuration /nowhere/broker.properties: "));
        let flag = load(None, [], &["listenPort".to_owned()]).unwrap_err();
        assert_eq!(flag.to_string(), "--set listenPort: allowed is key=value, as in --set listenPort=9876");
    }

    #[test]
    fn a_file_is_json_or_properties_with_comments_in_any_encoding() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            read_file(file.path()).map(|pairs| settings::write(&pairs)).map_err(|error| error.to_string())
        };
        assert_eq!(read(b"#\xbc\xaf\xc8\xba\na=1\nb=x y").unwrap(), "a=1\nb=x y\n");
        assert_eq!(read(b"\xef\xbb\xbf\n{\"a\": 1, \"b\": \"x y\", \"c\": null}").unwrap(), "a=1\nb=x y\n");
        assert_eq!(read(b"// \xbc\xaf\n{\"a\": true}").unwrap(), "a=true\n");
        assert!(read(b"{\"a\": ").unwrap_err().starts_with("read configuration "));
        assert_eq!(read(b"\xff\xfea\0=\x001\0").unwrap(), "a=1\n");

        for (gbk, place) in
            [(&b"a=1\naclMode\xa3\xbaenforce"[..], "line 2: it"), (b"{\"a\": \"\xbc\xaf\"}", "the setting a")]
        {
            let error = read(gbk).unwrap_err();
            assert!(
                error.ends_with(&format!("{place} is not valid UTF-8; save the file as UTF-8")),
                "{error}"
            );
        }
    }
}
