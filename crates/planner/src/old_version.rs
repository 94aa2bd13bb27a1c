//! Recognizes a cluster that runs a version which this operator does not support. Its objects for such a cluster would
//! restart the pods, with settings that their servers do not know.

use manifest::versions::is_too_old;

use crate::access::is_server;
use crate::labels::VERSION;
use crate::observed::{ObservedCluster, ObservedPod};

/// Returns the unsupported version that a cluster runs, if any. The operator must then leave the cluster unchanged.
///
/// The status covers a stopped cluster. The pods cover an unfinished rollback, and a status that a restore has lost.
pub fn find<'a>(
    cluster: &ObservedCluster,
    pods: impl IntoIterator<Item = &'a ObservedPod>,
) -> Option<String> {
    // A pod on a lost node can stay terminating long after the upgrade.
    let servers = pods.into_iter().filter(|pod| is_server(pod) && !pod.terminating);
    // Labels have `_` for the `+` of `+build`.
    let of_pods = servers.filter_map(|pod| pod.labels.get(VERSION)).map(|label| label.replace('_', "+"));

    cluster.status.version.clone().into_iter().chain(of_pods).find(|version| is_too_old(version))
}
