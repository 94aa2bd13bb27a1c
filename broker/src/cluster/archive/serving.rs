//! Watches the journal on a broker that serves, but is not the master.

use std::sync::Arc;

use archive::roles::{Host, serving};
use daemon::tasks;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::ArchiveContext;

/// Runs on a broker that is not the master, until its role generation ends.
pub async fn watch(context: &Arc<ArchiveContext>, mut ended: watch::Receiver<bool>) {
    let mut task = JoinSet::new();
    let start = async {
        context.until_configured().await;
        let owner = context.clone();
        let host = context.clone();
        let poll = async move { serving::watch(&*host).await };
        let polling = tasks::until("archive-poll", move || owner.is_stopping(), poll);
        task.spawn_on(polling, context.archive.runtime());
        std::future::pending().await
    };

    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = start => {}
    }
    task.shutdown().await;
}
