//! Checks the text that says where a cluster is: the addresses of name servers, or a Kubernetes namespace. No I/O.

/// RocketMQ's default name server address.
pub const DEFAULT_ADDRESS: &str = "127.0.0.1:9876";

/// Checks the value of `-n`: name servers, or a namespace.
pub fn check(text: &str) -> Result<String, String> {
    match text {
        "" => Err("it is empty; give a name server's HOST:PORT, or a namespace".to_owned()),
        text if text.contains(':') => addresses(text),
        text if is_dns_label(text) => Ok(text.to_owned()),
        text => Err(format!(
            "it has no port, and it is not a valid Kubernetes namespace; a name server is HOST:PORT, such as {}",
            example_address(text)
        )),
    }
}

/// Checks a list of name servers.
pub fn addresses(text: &str) -> Result<String, String> {
    for one in text.split(';').map(str::trim).filter(|one| !one.is_empty()) {
        let problem = match one.rsplit_once(':') {
            _ if one.contains(',') => {
                return Err("separate name servers with ; instead of a comma".to_owned());
            }
            None => "no port",
            Some((host, _)) if host.is_empty() || host.contains('/') => "no valid host",
            Some((_, port)) if port.parse::<u16>().is_err() => "no valid port",
            Some(_) => continue,
        };
        return Err(format!(
            "{problem} in {one}; a name server is HOST:PORT, such as {}",
            example_address(one)
        ));
    }
    Ok(text.to_owned())
}

/// Returns whether `text` can be the name of a namespace or of a cluster in Kubernetes.
pub fn is_dns_label(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=63).contains(&text.len()) && text.bytes().all(is_allowed) && text.trim_matches('-') == text
}

/// Returns `text` with the default port if it looks like a host, and otherwise the default address.
fn example_address(text: &str) -> String {
    let is_host = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    if is_host { format!("{text}:9876") } else { DEFAULT_ADDRESS.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_needs_a_port_and_namespace_must_not_be_empty() {
        for good in ["a:1", "a:1;b:2", "a:1; b:2;", "[::1]:9876"] {
            assert_eq!(check(good).as_deref(), Ok(good));
        }
        let rejected = [
            ("a:1;mq", "no port in mq; a name server is HOST:PORT, such as mq:9876"),
            ("a:1,b:2", "separate name servers with ; instead of a comma"),
            ("a:98765", "no valid port in a:98765; a name server is HOST:PORT, such as 127.0.0.1:9876"),
            ("http://a:1", "no valid host in http://a:1; a name server is HOST:PORT, such as 127.0.0.1:9876"),
        ];
        for (text, why) in rejected {
            assert_eq!(check(text).unwrap_err(), why);
        }
        for (text, example) in [("10.0.0.7", "10.0.0.7:9876"), ("mq：9876", "127.0.0.1:9876")] {
            let why =
                "it has no port, and it is not a valid Kubernetes namespace; a name server is HOST:PORT";
            assert_eq!(check(text).unwrap_err(), format!("{why}, such as {example}"));
        }
        assert!(check("").is_err());
    }
}
