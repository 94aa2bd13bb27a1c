//! The console's container and volumes, and the Secret with its password.

use manifest::cluster::StatelessSpec;
use serde_json::json;

use super::access_files;
use super::child::kept_with_volumes;
use super::container::{self, Container};
use crate::access::{CONSOLE_TLS, MOUNT_PATH, SUPER_USERS};
use crate::desired::Desired;
use crate::documents::{OWNERS, record_name};
use crate::names::{CONSOLE_LOGIN, CONSOLE_PASSWORD};
use crate::object::Kind;
use crate::resources::ports::CONSOLE;
use crate::resources::workload::{Workload, of_role};

const LOGIN: (&str, &str) = (CONSOLE_LOGIN, "/etc/gantry/login");
/// Volume with the list of topics, groups and users that documents manage.
const DOCUMENTS: (&str, &str) = ("documents", "/etc/gantry/documents");
const GRACE_S: u64 = 30;

pub(super) fn workload(desired: &Desired, spec: &StatelessSpec, name_servers: &str) -> Workload {
    let mut args = args(desired, spec, name_servers);
    let documents = record_name(&desired.names.cluster);
    let header = desired.spec().console.trusted_header.as_ref().filter(|_| desired.spec().acl.is_enforced());
    let mut volumes = vec![
        json!({ "name": DOCUMENTS.0, "configMap": { "name": documents, "optional": true } }),
        access_files::console_volume(desired, header.is_some()),
    ];
    let mut mounts = vec![DOCUMENTS, access_files::MOUNT];
    let mut mounted = Vec::new();

    if desired.spec().acl.is_enforced() {
        args.push("--login=users".to_owned());
        if let Some(header) = header {
            args.push(format!("--trusted-header={}", header.name));
            args.push(format!("--trusted-header-from={}", header.from.join(",")));
            args.push(format!("--super-user-file={MOUNT_PATH}/{SUPER_USERS}"));
        }
    } else {
        let given = desired.spec().console.password_secret_ref.as_ref();
        let generated = || of_role(desired, spec.role, Kind::Secret, json!({ "type": "Opaque" }));
        mounted.extend(given.is_none().then(|| kept_with_volumes(desired, generated())));
        let secret = given.map_or_else(|| desired.names.stateless(spec.role), |given| given.name.clone());
        let items = json!([{ "key": CONSOLE_PASSWORD, "path": CONSOLE_PASSWORD }]);
        volumes.push(json!({ "name": LOGIN.0, "secret": { "secretName": secret, "items": items } }));
        mounts.push(LOGIN);
        args.push(format!("--password-file={}/{CONSOLE_PASSWORD}", LOGIN.1));
    }

    let ports = vec![(CONSOLE.0.to_owned(), CONSOLE.1)];
    let container = Container {
        component: spec.role.as_str(),
        image: spec.image,
        args,
        ports,
        mounts,
        resources: spec.resources,
    };
    let mut container = container::build(desired, &container);
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        container[probe]["httpGet"] = json!({ "path": "/healthz", "port": CONSOLE.0, "scheme": "HTTP" });
    }

    Workload { container, volumes, mounted, grace_s: GRACE_S }
}

fn args(desired: &Desired, spec: &StatelessSpec, name_servers: &str) -> Vec<String> {
    let console = &desired.spec().console;
    let names = &desired.names;
    let service = names.stateless(spec.role);
    let namespace = &names.namespace;

    let mut args = ["console", "-n", name_servers].map(str::to_owned).to_vec();
    args.push(format!("--listen=0.0.0.0:{}", CONSOLE.1));
    args.push(format!("--owners-file={}/{OWNERS}", DOCUMENTS.1));
    args.push(format!("--member-tls={MOUNT_PATH}/{CONSOLE_TLS}"));
    // With access control, the console has no user of its own to sign sampling requests.
    args.extend((!desired.spec().acl.enabled).then(|| "--sample".to_owned()));

    let own = [
        format!("{service}.{namespace}"),
        format!("{service}.{namespace}.svc"),
        names.service_host(&service),
        service,
    ];
    args.extend(own.iter().chain(&console.hosts).map(|host| format!("--host={host}")));

    args.extend(console.read_only.then(|| "--read-only".to_owned()));
    args.extend(
        console.service_account_name.is_some().then(|| format!("--kubernetes={namespace}/{}", names.cluster)),
    );
    args
}
