//! Recognizes a cluster that runs a version which this operator does not support. Its objects for such a cluster would
//! restart the pods, with settings that their servers do not know.

use manifest::versions::is_too_old;
use serde_json::Value;

use crate::labels;
use crate::observed::ObservedCluster;

/// Returns the unsupported version that a cluster runs, if any. The operator must then leave the cluster unchanged.
///
/// The status covers an unfinished upgrade. The name servers' StatefulSet covers an unfinished rollback, and a status that
/// a restore has lost. Pods are no evidence: a pod template can set their label, and an evicted pod stays for ever.
pub fn find(cluster: &ObservedCluster, name_servers: Option<&Value>) -> Option<String> {
    let recorded = [cluster.status.version.clone(), name_servers.and_then(labels::version_of)];
    recorded.into_iter().flatten().find(|version| is_too_old(version))
}
