//! Validation rules for `spec.archive` and `spec.restore`.

use std::path::{Component, Path};
use std::time::Duration;

use serde_json::Value;
use settings::archive_url::Url;

use super::{check_duration, is_label};
use crate::cluster::{Archive, ClusterSpec, Location, Restore};
use crate::problem::{Problem, Problems};
use crate::units::{format_duration, parse_duration};
use crate::validate::kubernetes::is_name;
use crate::versions::CURRENT;

const FILE: &str = "file://";
/// How a URL starts, as the CRD spells it.
const URL_STARTS: [&str; 4] = ["s3://", "gs://", "az://", "file:///"];
const MAX_WINDOW_DAYS: u64 = 3_650;
pub(crate) const MAX_RETENTION_DAYS: u64 = 36_500;
const MAX_LAG: Duration = Duration::from_secs(86_400);

/// Adds all violations of these rules to `problems`.
pub(crate) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    for (path, location) in locations(spec) {
        check_location(path, location, problems);
    }
    if let Some(archive) = &spec.archive {
        check_times(archive, &spec.brokers.storage.file_reserved_time, problems);
        check_sites(archive, problems);
    }
    if let Some(restore) = &spec.restore {
        check_restore(restore, spec.archive.as_ref(), problems);
    }
}

/// Returns the problems of locations that only one machine can access. Each pod would write an archive of its own, and
/// lose it when it is deleted.
pub(crate) fn check_on_kubernetes(spec: &ClusterSpec) -> Vec<Problem> {
    let check = |(path, location): (&str, &Location)| {
        let path = format!("{path}.url");
        let Some(url) = &location.url else {
            return Some(Problem::plain(&path, "required on Kubernetes, for example s3://backups/orders"));
        };
        let text = "all brokers must share this directory: use s3://, gs:// or az://, or mount a ReadWriteMany \
                    persistentVolumeClaim or an nfs volume there with spec.brokers.podTemplate";
        let is_shared = match Url::parse(url) {
            Ok(Url::Cloud(_)) => true,
            Ok(Url::Directory(dir)) => is_on_shared_volume(spec, &dir),
            // It is relative to the manifest.
            Err(_) => false,
        };
        (!is_shared).then(|| Problem::with_value(&path, url, text))
    };
    locations(spec).filter_map(check).collect()
}

/// Returns the paths of the access fields that their location does not use, each with the reason.
pub(crate) fn unused(spec: &ClusterSpec) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    for (path, location) in locations(spec) {
        let has_scheme = |scheme| location.url.as_deref().unwrap_or(FILE).starts_with(scheme);
        let is_plain = location.endpoint.as_ref().is_some_and(|endpoint| endpoint.starts_with("http://"));
        let directory = "the archive is a directory";
        let fields = [
            ("region", location.region.is_some() && !has_scheme("s3://"), "only S3 has regions"),
            (
                "virtualHosted",
                location.virtual_hosted.is_some() && !has_scheme("s3://"),
                "only S3 has two styles of addressing",
            ),
            ("endpoint", location.endpoint.is_some() && has_scheme(FILE), directory),
            ("credentials", location.credentials.is_some() && has_scheme(FILE), directory),
            (
                "caSecretRef",
                location.ca_secret_ref.is_some() && (has_scheme(FILE) || is_plain),
                "no TLS is used",
            ),
        ];
        let fields = fields.into_iter().filter(|(_, applies, _)| *applies);
        found.extend(fields.map(|(field, _, why)| (format!("{path}.{field}"), why)));
    }
    found
}

/// Returns the error for a period that is not whole hours, or is longer than `max_days`.
pub(crate) fn check_hours(text: &str, max_days: u64) -> Option<String> {
    let millis = parse_duration(text)?.as_millis();
    let is_valid = millis % 3_600_000 == 0 && (1..=u128::from(max_days) * 24).contains(&(millis / 3_600_000));
    (!is_valid).then(|| format!("must be whole hours between 1h and {max_days}d"))
}

fn locations(spec: &ClusterSpec) -> impl Iterator<Item = (&'static str, &Location)> {
    let own = spec.archive.as_ref().map(|archive| ("spec.archive", &archive.location));
    let source = spec.restore.as_ref().and_then(|restore| restore.from.as_ref());
    own.into_iter().chain(source.map(|from| ("spec.restore.from", from)))
}

fn check_location(path: &str, location: &Location, problems: &mut Problems) {
    let mut check = |field: &str, url: &Option<String>, check_form: fn(&str) -> Option<String>| {
        let (field, Some(url)) = (format!("{path}.{field}"), url) else { return };
        // The value is not shown, because messages end up in conditions, events and logs.
        if settings::may_have_credentials(url) {
            problems.add(&field, format!("must not contain credentials or a query; set {path}.credentials"));
        } else if let Some(text) = check_form(url) {
            problems.reject(&field, url, text);
        }
    };
    check("url", &location.url, check_url);
    check("endpoint", &location.endpoint, check_endpoint);
    if let Some(region) = location.region.as_ref().filter(|region| !is_word(region)) {
        problems.reject(
            &format!("{path}.region"),
            region,
            "must be the name of a region, such as eu-central-1",
        );
    }
    let credentials = location.credentials.as_ref();
    if credentials.is_some_and(|given| given.secret_ref.is_some() == given.workload_identity) {
        problems.add(&format!("{path}.credentials"), "needs either secretRef or workloadIdentity: true");
    }
    let secrets = [
        ("caSecretRef", location.ca_secret_ref.as_ref()),
        ("credentials.secretRef", credentials.and_then(|given| given.secret_ref.as_ref())),
        ("encryption.secretRef", location.encryption.as_ref().map(|given| &given.secret_ref)),
    ];
    for (field, secret) in secrets {
        if let Some(secret) = secret.filter(|secret| !is_name(&secret.name)) {
            let text = "must be the name of a Secret: lower-case letters, digits, dashes and dots";
            problems.reject(&format!("{path}.{field}.name"), &secret.name, text);
        }
    }
}

fn check_url(url: &str) -> Option<String> {
    // `gantry up` puts the manifest's directory before a relative path. Any directory gives the same result here.
    let relative = url.strip_prefix(FILE).filter(|path| path.starts_with("./") || path.starts_with("../"));
    let url = relative.map_or_else(|| url.to_owned(), |path| format!("{FILE}/{path}"));
    if let Err(error) = Url::parse(&url) {
        let hint = "; gantry up also takes a path relative to the manifest, such as file://./backup";
        let lacks_root = url.starts_with(FILE) && !url.starts_with("file:///");
        return Some(error.fix + if lacks_root { hint } else { "" });
    }

    let is_canonical = url.trim() == url && URL_STARTS.iter().any(|start| url.starts_with(start));
    (!is_canonical).then(|| {
        "must start with s3://, gs://, az:// or file:/// in lower case, and have no spaces around it"
            .to_owned()
    })
}

fn check_endpoint(url: &str) -> Option<String> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).unwrap_or_default();
    let is_valid =
        !rest.is_empty() && !rest.starts_with(['/', ':']) && rest.bytes().all(|byte| byte.is_ascii_graphic());
    (!is_valid)
        .then(|| "must be a URL with https:// or http://, such as https://minio.example.com:9000".to_owned())
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

fn check_times(archive: &Archive, file_reserved_time: &str, problems: &mut Problems) {
    check_duration("spec.archive.interval", &archive.interval, "1s", "5m", problems);
    if let Some(text) = check_hours(&archive.window, MAX_WINDOW_DAYS) {
        problems.reject("spec.archive.window", &archive.window, text);
    }
    if let Some(retention) = &archive.retention {
        let is_short = archive
            .retention()
            .zip(parse_duration(file_reserved_time))
            .is_some_and(|(own, local)| own < local);
        let too_short = is_short.then(|| {
            format!(
                "must be at least spec.brokers.storage.fileReservedTime, which is {file_reserved_time}; raise it, or \
                 lower that"
            )
        });
        if let Some(text) = check_hours(retention, MAX_RETENTION_DAYS).or(too_short) {
            problems.reject("spec.archive.retention", retention, text);
        }
    }
    let min_lag = archive.min_lag();
    if archive.max_lag(CURRENT).is_some_and(|lag| !(min_lag..=MAX_LAG).contains(&lag)) {
        let text = format!(
            "must be between {}, which is three times spec.archive.interval, and 24h, or 0s for no limit",
            format_duration(min_lag)
        );
        problems.reject("spec.archive.maxLag", &archive.max_lag, text);
    }
}

fn check_sites(archive: &Archive, problems: &mut Problems) {
    let fields = [
        ("site", &archive.site, "primary", &archive.primary),
        ("primary", &archive.primary, "site", &archive.site),
    ];
    for (field, name, other_field, other) in fields {
        let path = format!("spec.archive.{field}");
        match name {
            Some(name) if !is_label(name) => {
                problems.reject(
                    &path,
                    name,
                    "must be lower-case letters, digits and dashes, such as frankfurt",
                );
            }
            None if other.is_some() => {
                let text = format!(
                    "required with spec.archive.{other_field}: site names this site, and primary the one that accepts \
                     messages"
                );
                problems.add(&path, text);
            }
            _ => {}
        }
    }
}

fn check_restore(restore: &Restore, archive: Option<&Archive>, problems: &mut Problems) {
    if restore.time.is_some() && restore.time().is_none() {
        let text = "must be a date and time with its zone, such as 2026-12-24T10:15:00Z or 2026-12-24T18:15:00+08:00";
        problems.reject("spec.restore.time", &restore.time, text);
    }
    if restore.allow_missing_messages && restore.from.is_none() {
        problems.add(
            "spec.restore.allowMissingMessages",
            "applies only to a copy; remove it, or set spec.restore.from",
        );
    }

    match &restore.from {
        None if archive.is_none() => {
            let text = "required without spec.archive: there is nothing to restore; set one of them";
            problems.add("spec.restore.from", text);
        }
        // A manifest that was once restored is easily copied to a second site, which would then never catch up.
        None if restore.time.is_some() && archive.is_some_and(|archive| archive.site != archive.primary) => {
            let text = "must not be set while another site is the primary, because a standby that stops at a time \
                        cannot take over; remove spec.restore";
            problems.add("spec.restore.time", text);
        }
        Some(from) if from.url.is_none() => {
            problems.add("spec.restore.from.url", "required, for example s3://backups/orders");
        }
        Some(from) if archive.is_some_and(|archive| archive.location.is_same(from)) => {
            let text = "must differ from spec.archive.url: a copy needs an archive of its own; to continue this \
                        archive, remove spec.restore.from";
            problems.add("spec.restore.from.url", text);
        }
        _ => {}
    }
}

/// Returns whether the brokers' pod template mounts `dir` from a volume that is the same in every pod.
fn is_on_shared_volume(spec: &ClusterSpec, dir: &Path) -> bool {
    fn entries<'a>(parent: &'a Value, list: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
        parent[list].as_array().into_iter().flatten()
    }
    let Some(pod) = spec.brokers.pod_template.as_ref().and_then(|template| template.get("spec")) else {
        return false;
    };
    let mounts = entries(pod, "containers")
        .filter(|container| container["name"] == "broker")
        .flat_map(|container| entries(container, "volumeMounts"))
        .filter_map(|mount| Some((mount["mountPath"].as_str().filter(|path| dir.starts_with(path))?, mount)));
    let Some((_, mount)) = mounts.max_by_key(|(path, _)| path.len()) else { return false };
    let may_leave_mount = dir.components().any(|part| part == Component::ParentDir);
    // `subPathExpr` gives each pod a directory of its own.
    !may_leave_mount
        && mount["subPathExpr"].is_null()
        && entries(pod, "volumes").any(|volume| {
            volume["name"] == mount["name"]
                && (volume["persistentVolumeClaim"].is_object() || volume["nfs"].is_object())
        })
}

#[cfg(test)]
mod tests {
    use crate::{Problems, Validated};

    fn load(fields: &str, brokers: &str) -> Result<Validated, Problems> {
        crate::load(&format!(
            "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
             spec: {{ brokers: {{ storage: {{ size: 4Gi }}, {brokers} }}, {fields} }}\n"
        ))
    }

    #[test]
    fn each_violated_rule_is_reported_on_its_field() {
        let cases = [
            ("archive: {}", ""),
            ("archive: { url: 's3://backups/a/b/', region: eu-1, endpoint: 'http://[::1]:9000' }", ""),
            ("archive: { url: 'file:///Meine Daten/备份', window: 36h, retention: 1d48h }", ""),
            ("archive: { url: backups/orders }", "spec.archive.url"),
            ("archive: { url: 'https://backups.s3.amazonaws.com' }", "spec.archive.url"),
            ("archive: { url: 's3://' }", "spec.archive.url"),
            ("archive: { url: 's3://minio:9000/backups' }", "spec.archive.url"),
            ("archive: { url: 's3://backups//orders' }", "spec.archive.url"),
            ("archive: { url: 's3://backups/orders ' }", "spec.archive.url"),
            ("archive: { url: 'file://backups' }", "spec.archive.url"),
            ("archive: { url: 'file://../backups' }", ""),
            ("archive: { url: 'file://./a%ffb' }", "spec.archive.url"),
            ("archive: { url: 'S3://backups' }", "spec.archive.url"),
            ("archive: { url: 'file://localhost/backups' }", "spec.archive.url"),
            ("archive: { url: \"file:///a\\narchiveOwner=x\" }", "spec.archive.url"),
            ("archive: { endpoint: 'minio:9000' }", "spec.archive.endpoint"),
            ("archive: { region: EU (Frankfurt) }", "spec.archive.region"),
            ("archive: { credentials: {} }", "spec.archive.credentials"),
            (
                "archive: { credentials: { secretRef: { name: a }, workloadIdentity: true } }",
                "spec.archive.credentials",
            ),
            ("archive: { encryption: {} }", "spec.archive.encryption.secretRef"),
            ("archive: { caSecretRef: { name: ../ca } }", "spec.archive.caSecretRef.name"),
            ("archive: { interval: 500ms }", "spec.archive.interval"),
            ("archive: { interval: 6m }", "spec.archive.interval"),
            ("archive: { window: 90m }", "spec.archive.window"),
            ("archive: { window: 7 }", "spec.archive.window"),
            ("archive: { retention: 2d }", "spec.archive.retention"),
            ("archive: { retention: 36501d }", "spec.archive.retention"),
            ("archive: { maxLag: 15s }", ""),
            ("archive: { maxLag: 14s }", "spec.archive.maxLag"),
            ("archive: { site: a }", "spec.archive.primary"),
            ("archive: { primary: a }", "spec.archive.site"),
            ("archive: { site: Frankfurt, primary: frankfurt }", "spec.archive.site"),
            ("archive: {}, restore: { time: 2026-12-24T18:15:00+08:00 }", ""),
            ("archive: {}, restore: { time: 2026-12-24T10:15:00 }", "spec.restore.time"),
            ("restore: { time: 2026-12-24T10:15:00Z }", "spec.restore.from"),
            (
                "archive: { site: b, primary: a }, restore: { time: 2026-12-24T10:15:00Z }",
                "spec.restore.time",
            ),
            ("restore: { from: { url: 's3://b/a' }, allowMissingMessages: true }", ""),
            ("archive: {}, restore: { allowMissingMessages: true }", "spec.restore.allowMissingMessages"),
            (
                "archive: { url: 'file:///a b' }, restore: { from: { url: 'file:///a%20b' } }",
                "spec.restore.from.url",
            ),
            ("restore: { from: {} }", "spec.restore.from.url"),
            (
                "archive: { url: 's3://b/a/' }, restore: { from: { url: 's3://b/a' } }",
                "spec.restore.from.url",
            ),
            (
                "archive: { url: 's3://b/a' }, restore: { from: { url: 's3://b/a', endpoint: 'https://old' } }",
                "",
            ),
        ];
        for (fields, rejected_path) in cases {
            let problems = load(fields, "").err().unwrap_or_default();
            let paths: Vec<&str> = problems.0.iter().map(|problem| problem.path.as_str()).collect();
            assert_eq!(paths.join(" "), rejected_path, "{fields}");
        }
    }

    #[test]
    fn a_url_is_rejected_exactly_if_brokers_reject_it() {
        for (url, is_valid) in [
            ("file:///backups/a%ffb", false),
            ("file:///backups/a%0Ab", false),
            ("s3://-backups/orders", false),
            ("file:///backups/100%", true),
            ("file:///a/../b", true),
            ("s3://backups/my orders", true),
        ] {
            assert_eq!(load(&format!("archive: {{ url: '{url}' }}"), "").is_ok(), is_valid, "{url}");
            assert_eq!(super::Url::parse(url).is_ok(), is_valid, "{url}");
        }
    }

    #[test]
    fn credentials_in_a_url_are_rejected_without_being_shown() {
        let fields = "archive: { url: 's3://key:hunter2@backups', endpoint: 'https://host?sig=hunter2' }";
        assert_eq!(
            load(fields, "").unwrap_err().to_string(),
            "spec.archive.endpoint: must not contain credentials or a query; set spec.archive.credentials\n\
             spec.archive.url: must not contain credentials or a query; set spec.archive.credentials"
        );
    }

    #[test]
    fn credentials_in_a_misplaced_or_malformed_url_are_not_shown() {
        for (fields, brokers) in [
            ("archive: { url: 'key:hunter2@backups' }", ""),
            ("archive: { url: 'file://me:hunter2@server/share' }", ""),
            ("archive: 's3://key:hunter2@backups'", ""),
            ("archive: { uri: 's3://key:hunter2@backups' }", ""),
            ("archive: { region: 'key:hunter2@minio' }", ""),
            ("backup: { url: 's3://key:hunter2@backups' }", ""),
            ("restore: { from: 'key:hunter2@backups' }", ""),
            ("restore: { from: [{ url: 'key:hunter2@backups' }] }", ""),
            ("archive: {}", "config: { archiveEndpoint: 'key:hunter2@minio' }"),
        ] {
            let error = load(fields, brokers).unwrap_err().to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn kubernetes_needs_a_location_that_all_pods_share() {
        let mounted = |volume: &str| {
            format!(
                "podTemplate: {{ spec: {{ volumes: [{{ name: v, {volume} }}], containers: [{{ name: broker, \
                 volumeMounts: [{{ name: v, mountPath: /backups }}] }}] }} }}"
            )
        };
        let claim = mounted("persistentVolumeClaim: { claimName: shared }");
        let cases = [
            ("archive: {}", "", 1),
            ("archive: { url: 's3://backups' }", "", 0),
            ("restore: { from: { url: 'file:///backups/a' } }", "", 1),
            ("archive: { url: 'file:///backups/a' }", &claim, 0),
            ("archive: { url: 'file://./backups/a' }", &claim, 1),
            ("archive: { url: 'file:///backups-2/a' }", &claim, 1),
            ("archive: { url: 'file:///backups/../a' }", &claim, 1),
            ("archive: { url: 'file:///backups/%2e%2e/a' }", &claim, 1),
            ("archive: { url: 'file:///backups/a' }", &mounted("emptyDir: {}"), 1),
        ];
        for (fields, brokers, count) in cases {
            let validated = load(fields, brokers).unwrap();
            assert_eq!(validated.problems_on_kubernetes().len(), count, "{fields} {brokers}");
            assert_eq!(validated.outside_kubernetes().unwrap().problems_on_kubernetes(), []);
        }
    }

    #[test]
    fn access_fields_of_a_directory_are_reported_as_unused() {
        let validated =
            load("archive: { region: eu-1, credentials: { workloadIdentity: true } }", "").unwrap();
        let paths: Vec<String> = validated.without_effect().into_iter().map(|problem| problem.path).collect();
        assert_eq!(paths, ["spec.archive.region", "spec.archive.credentials"]);
    }
}
