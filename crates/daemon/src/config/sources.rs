//! Collects settings from a file, the environment and flags, in increasing order of precedence.

use std::path::{Path, PathBuf};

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
    /// The file is not UTF-8.
    #[error("read configuration {}: line {line} is {encoding}; save the file as UTF-8", path.display())]
    Encoding {
        /// The file.
        path: PathBuf,
        /// The first line that is not UTF-8, starting at 1.
        line: usize,
        /// A description of the encoding that was found.
        encoding: &'static str,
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

fn read_file(path: &Path) -> Result<Vec<(String, String)>, LoadError> {
    let at = || path.to_owned();
    let bytes = std::fs::read(path).map_err(|source| LoadError::Read { path: at(), source })?;
    let text =
        decode_utf8(&bytes).map_err(|(line, encoding)| LoadError::Encoding { path: at(), line, encoding })?;
    settings::parse(text).map_err(|source| LoadError::Syntax { path: at(), source })
}

/// Decodes a file as UTF-8. On failure, returns the first invalid line and a description of its encoding.
fn decode_utf8(bytes: &[u8]) -> Result<&str, (usize, &'static str)> {
    // Without a byte-order mark, UTF-16 is valid UTF-8 with a zero byte next to every letter.
    if bytes.starts_with(&[0xff, 0xfe]) || bytes.starts_with(&[0xfe, 0xff]) || bytes.contains(&0) {
        return Err((1, "UTF-16"));
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        (before.iter().filter(|byte| **byte == b'\n').count() + 1, "not UTF-8")
    })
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
    fn encoding_error_names_the_line_and_the_remedy() {
        let utf16 = |mark: &[u8]| {
            [mark, &"a=1".encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()].concat()
        };
        assert_eq!(decode_utf8(&utf16(&[0xff, 0xfe])), Err((1, "UTF-16")));
        assert_eq!(decode_utf8(&utf16(&[])), Err((1, "UTF-16")));
        assert_eq!(decode_utf8(b"a=1\nb=\xe9\n"), Err((2, "not UTF-8")));
        assert_eq!(decode_utf8("a=é".as_bytes()), Ok("a=é"));
        let error = LoadError::Encoding { path: "b.conf".into(), line: 2, encoding: "not UTF-8" };
        let expected = "read configuration b.conf: line 2 is not UTF-8; save the file as UTF-8";
        assert_eq!(error.to_string(), expected);
    }
}
