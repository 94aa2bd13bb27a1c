//! Tests topic, consumer group and user resources: many topics at once, adoption, drift, password rotation,
//! deletion, and access from another namespace.

use std::io::Write;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::campaign::size;
use testkit::timed::bound;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::{Kube, until};
use crate::tools::{combined_output, gantry};

const DECLARED_WITHIN: Duration = Duration::from_secs(30);
const ADMIN: (&str, &str) = ("admin", "e2e-admin-password");

/// A namespace with documents for the cluster `docs` in `home`.
struct Team<'a> {
    kube: &'a Kube,
    namespace: &'a str,
    home: &'a str,
}

pub fn documents(kube: &Kube, namespace: &str) -> String {
    let other = format!("{namespace}-team");
    crate::diagnostics::remove(kube, &other);
    kube.namespace(&other);
    let (user, password) = ADMIN;
    kube.ctl(&format!("create secret generic admin -n {namespace} --from-literal=username={user} --from-literal=password={password}"));
    let home = Team { kube, namespace, home: namespace };
    home.apply("Topic", "early", json!({}));
    home.until("Topic", "early", "ClusterNotReady");
    // With this default, only Gantry's own policy restricts the other namespace.
    let more = "  acl: { enabled: true, defaultPolicy: Allow, superUserSecretRef: { name: admin } }\n";
    let cluster = Cluster::ready(
        kube,
        namespace,
        &Manifest { groups: 2, replicas: 1, more, ..Manifest::named("docs") },
    );
    home.until("Topic", "early", "InSync");

    adopt_and_correct(&home);
    rotate(&home);
    confine(&cluster, &Team { namespace: &other, ..home });
    kube.ctl(&format!("delete namespace {other} --wait=false"));
    delete(&home);
    let count = size(100, 1_000);
    let took = many(&home, count);
    assert!(took <= bound(DECLARED_WITHIN), "{count} topics took {took:?}");
    format!(
        "{count} topics Ready {took:.1?} after kubectl began; adoption, drift, rotation, deletion, another namespace"
    )
}

fn adopt_and_correct(home: &Team<'_>) {
    home.admin("topic create orders");
    home.admin("produce orders --body kept");
    home.apply("Topic", "orders", json!({ "reclaimPolicy": "Delete" }));
    home.until("Topic", "orders", "InSync");
    home.admin("topic create orders --queues 2");
    // Applying any document triggers an early reconcile of all of them.
    home.apply("ConsumerGroup", "billing", json!({}));
    until("the drift is reported", LONG, || {
        let status = home.until("Topic", "orders", "InSync").to_string();
        status.contains("writeQueues is 2 instead of 8").then_some(()).ok_or(status)
    });
    until("the message from before the adoption is read", LONG, || {
        let read = home.run_as(ADMIN, "consume orders")?;
        read.contains("kept").then_some(()).ok_or(read)
    });
    let retyped = home.document("Topic", "orders", json!({ "messageType": "FIFO" }));
    let rejection =
        combined_output(&home.kube.ctl_with(&format!("apply -n {} -f -", home.namespace), &retyped));
    assert!(rejection.contains("messageType cannot change"), "{rejection}");
}

fn rotate(home: &Team<'_>) {
    let Team { kube, namespace, .. } = home;
    home.apply("User", "app", json!({}));
    home.until("User", "app", "InSync");
    let first = home.password("app");
    kube.ctl(&format!("annotate -n {namespace} rku/app gantry.rs/rotate=1"));
    let second = until("a new password", LONG, || {
        Some(home.password("app")).filter(|now| *now != first).ok_or_else(String::new)
    });
    for password in [&first, &second] {
        home.run_as(("app", password), "produce orders").expect("both passwords are valid");
    }
    home.apply("User", "app", json!({ "password": { "secretRef": { "name": "given" }, "overlap": "0s" } }));
    home.until("User", "app", "Blocked");
    kube.ctl(&format!("create secret generic given -n {namespace} --from-literal=password=chosen-one"));
    home.until("User", "app", "InSync");
    kube.ctl(&format!(
        r#"patch secret given -n {namespace} -p {{"stringData":{{"password":"chosen-two"}}}}"#
    ));
    until("the edited Secret is followed", LONG, || {
        (home.password("app") == "chosen-two").then_some(()).ok_or_else(String::new)
    });
    home.assert_rejected(("app", "chosen-one"), "produce orders", "check signature failed");
}

fn confine(cluster: &Cluster<'_>, team: &Team<'_>) {
    team.apply("Topic", "own", json!({}));
    team.until("Topic", "own", "NotAllowed");
    cluster.patch(
        &json!({ "allowedNamespaces": { "matchLabels": { "kubernetes.io/metadata.name": team.namespace } } })
            .to_string(),
    );
    team.until("Topic", "own", "InSync");

    team.admin("topic create undeclared");
    for (topic, reason) in [("undeclared", "NotAllowed"), ("orders", "Conflict")] {
        team.apply("Topic", topic, json!({ "reclaimPolicy": "Delete", "force": true }));
        team.until("Topic", topic, reason);
    }
    let policies = ["Topic:own", "Topic:undeclared", "Topic:orders", "*"]
        .map(|resource| json!({ "resource": resource, "actions": ["All"] }));
    team.apply("User", "tenant", json!({ "type": "Super", "policies": policies }));
    team.until("User", "tenant", "NotAllowed");
    let password = team.password("tenant");
    let tenant = ("tenant", password.as_str());
    team.run_as(tenant, "produce own").expect("its own topic takes messages");
    for line in ["produce undeclared", "produce orders", "access users"] {
        team.assert_rejected(tenant, line, "has no permission");
    }
    team.kube.ctl(&format!("delete -n {} rkt/undeclared rkt/orders --timeout=120s", team.namespace));
    let topics = team.admin("topic list");
    assert!(topics.contains("undeclared") && topics.contains("orders"), "{topics}");

    cluster.patch(r#"{"allowedNamespaces": null}"#);
    team.until("Topic", "own", "NotAllowed");
    team.assert_rejected(tenant, "produce own", "has no permission");
}

fn delete(home: &Team<'_>) {
    let Team { kube, namespace, .. } = home;
    kube.ctl(&format!("delete -n {namespace} rkt/orders rkt/early --wait=false"));
    home.until("Topic", "orders", "Blocked");
    kube.ctl(&format!(r#"patch -n {namespace} rkt/orders --type=merge -p {{"spec":{{"force":true}}}}"#));
    until("the document has gone", LONG, || {
        kube.get(&home.path("Topic", "/orders")).map_or(Ok(()), |left| Err(left.to_string()))
    });
    let topics = home.admin("topic list");
    assert!(topics.contains("early") && !topics.contains("orders"), "{topics}");
}

fn many(home: &Team<'_>, count: usize) -> Duration {
    let topics: Vec<String> =
        (0..count).map(|index| home.document("Topic", &format!("many-{index:04}"), json!({}))).collect();
    let (begin, create) = (Instant::now(), &format!("create --validate=false -n {} -f -", home.namespace));
    // One kubectl sends one request at a time.
    std::thread::scope(|scope| {
        for part in topics.chunks(count / 4) {
            scope.spawn(move || {
                let created = home.kube.ctl_with(create, &part.concat());
                assert!(created.status.success(), "{}", combined_output(&created));
            });
        }
    });
    crate::say!("documents", "kubectl took {:.1?}", begin.elapsed());
    // Wait for the last topic first: repeatedly listing all of them would slow down the operator's writes.
    home.until("Topic", &format!("many-{:04}", count - 1), "InSync");
    until("all topics are Ready", LONG, || {
        let all = home.kube.list(&home.path("Topic", ""));
        let ready = all.iter().filter(|topic| topic["status"]["conditions"][0]["status"] == "True").count();
        (ready == count).then_some(()).ok_or_else(|| format!("{ready} are"))
    });
    let took = begin.elapsed();
    until("name servers have each of them on both groups", LONG, || {
        let listed = home.run_as(ADMIN, "topic list")?;
        let routed = listed
            .lines()
            .filter(|line| line.starts_with("many-") && line.contains("docs-broker-0,docs-broker-1"))
            .count();
        (routed == count).then_some(()).ok_or_else(|| format!("{routed} are there"))
    });
    took
}

impl Team<'_> {
    fn document(&self, kind: &str, name: &str, mut spec: Value) -> String {
        spec["clusterRef"] = json!({ "name": "docs", "namespace": self.home });
        format!(
            "---\napiVersion: gantry.rs/v1\nkind: RocketMQ{kind}\nmetadata: {{ name: {name} }}\nspec: {spec}\n"
        )
    }

    fn apply(&self, kind: &str, name: &str, spec: Value) {
        self.kube.apply(self.namespace, &self.document(kind, name, spec));
    }

    fn path(&self, kind: &str, rest: &str) -> String {
        format!("/apis/gantry.rs/v1/namespaces/{}/rocketmq{}s{rest}", self.namespace, kind.to_lowercase())
    }

    /// Waits until the condition has `reason` for the current generation, and returns the status.
    fn until(&self, kind: &str, name: &str, reason: &str) -> Value {
        until(&format!("{kind} {}/{name} is {reason}", self.namespace), LONG, || {
            let document = self.kube.get(&self.path(kind, &format!("/{name}"))).ok_or("it cannot be read")?;
            let status = &document["status"];
            let is_so = status["observedGeneration"] == document["metadata"]["generation"]
                && status["conditions"][0]["reason"] == reason;
            is_so.then(|| status.clone()).ok_or_else(|| status.to_string())
        })
    }

    fn password(&self, user: &str) -> String {
        let template = "go-template={{.data.password|base64decode}}";
        self.kube.ctl(&format!("get secret {user}-credentials -n {} -o {template}", self.namespace))
    }

    fn run_as(&self, (user, secret): (&str, &str), line: &str) -> Result<String, String> {
        let mut profile = tempfile::NamedTempFile::new().expect("a temporary file");
        writeln!(profile, "user={user}\nsecret={secret}").expect("room for two lines");
        let path = profile.path().display().to_string();
        let output = gantry(self.home, &line.split(' ').chain(["--profile", &path]).collect::<Vec<_>>());
        if output.status.success() { Ok(combined_output(&output)) } else { Err(combined_output(&output)) }
    }

    fn admin(&self, line: &str) -> String {
        self.run_as(ADMIN, line).unwrap_or_else(|why| panic!("gantry {line}: {why}"))
    }

    fn assert_rejected(&self, who: (&str, &str), line: &str, expected: &str) {
        let output = self.run_as(who, line);
        assert!(
            output.as_ref().is_err_and(|output| output.contains(expected)),
            "gantry {line} as {}: {output:?}",
            who.0
        );
    }
}
