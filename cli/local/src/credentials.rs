//! The directories with the credentials of the generated users. They have the keys of the Secrets on Kubernetes, with this
//! machine's addresses.

use std::collections::BTreeMap;
use std::path::Path;

use members::Secret;
use planner::access::users::{self, APPLICATION, GeneratedUser, PASSWORD, USERNAME};
use planner::access::{ACL_FILE, CREDENTIALS_HINT};

/// The file that a shell reads to get the variables that `envFrom` gives a pod.
const ENVIRONMENT: &str = "env";
const ENVIRONMENT_PREFIX: &str = "ROCKETMQ_";
const ENVIRONMENT_KEYS: [&str; 6] = [USERNAME, PASSWORD, "namesrvAddr", "endpoints", "mqtt", "amqp"];

/// Returns the files of a user's directory, or `None` if the servers do not have that user.
pub(crate) fn files(
    user: GeneratedUser,
    access: &Secret,
    client_config: &BTreeMap<String, String>,
) -> Option<Secret> {
    let password = user.password_in(access.data.get(user.key)?)?;
    let mut files = users::credentials(client_config, user.name, password);

    // No value has a quote: they are generated, or addresses.
    let export = |key: &str| Some(format!("export {ENVIRONMENT_PREFIX}{key}='{}'\n", files.get(key)?));
    let environment = ENVIRONMENT_KEYS.into_iter().filter_map(export).collect();
    files.insert(ENVIRONMENT.to_owned(), environment);
    Some(Secret::new(files))
}

/// Makes the servers tell a client without credentials that they are in `dir`.
pub(crate) fn add_hint(access: &mut Secret, dir: &Path) {
    if access.data.contains_key(APPLICATION.key)
        && let Some(settings) = access.data.get_mut(ACL_FILE)
    {
        let hint = format!("The credentials are in {} on the machine of gantry up.", dir.display());
        settings.push_str(&daemon::config::write(&[(CREDENTIALS_HINT.to_owned(), hint)]));
    }
}
