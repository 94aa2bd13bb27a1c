//! Recognizes a cluster that runs a version which this operator does not support. Its objects for such a cluster would
//! restart the pods, with settings that their servers do not know.

use manifest::versions::is_too_old;

use crate::labels;
use crate::observed::{ObservedCluster, ObservedObject};

/// Returns the unsupported version that a cluster runs, if any. The operator must then leave the cluster unchanged.
///
/// The status covers an unfinished upgrade. The name servers' StatefulSet covers an unfinished rollback, and a status that
/// a restore has lost. Pods are no evidence: a pod template can set their label, and an evicted pod stays for ever.
pub fn find(cluster: &ObservedCluster, name_servers: Option<&ObservedObject>) -> Option<String> {
    let own_name_servers = name_servers.filter(|object| !object.foreign);
    let labelled = own_name_servers.and_then(|object| labels::version_of(&object.json));

    let recorded = [cluster.status.version.clone(), labelled];
    recorded.into_iter().flatten().find(|version| is_too_old(version))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_clusters_own_name_servers_show_its_version() {
        let cluster = ObservedCluster { uid: "ours".to_owned(), ..ObservedCluster::default() };
        let found_with = |owner: &str| {
            let owners = json!([{ "controller": true, "uid": owner }]);
            let metadata = json!({ "labels": { labels::VERSION: "0.2.0" }, "ownerReferences": owners });
            let name_servers = ObservedObject::read(json!({ "metadata": metadata }), &cluster);
            find(&cluster, Some(&name_servers))
        };

        assert_eq!(found_with("ours").as_deref(), Some("0.2.0"));
        assert_eq!(found_with("another"), None);
    }
}
