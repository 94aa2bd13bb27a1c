//! Connections of a console that runs as part of its cluster. They use the members' certificate, which is reloaded when
//! renewed.

use std::path::Path;

use client::routes::Routes;
use client::{ClientOptions, Connections};
use daemon::metrics::Metrics;

use crate::target::{self, Target};

/// Returns routes without credentials: requests are signed as the logged-in user.
pub fn routes(target: &target::Arguments, tls_file: &Path) -> anyhow::Result<Routes> {
    let Target::NameServer { address, .. } = target::resolve(target, None)? else {
        anyhow::bail!("--member-tls needs a name server; give -n HOST:PORT");
    };
    let config = daemon::tls::Config::for_client(tls_file.to_owned());
    let tls = daemon::tls::start(&config, &Metrics::new())?.connector();
    Ok(Routes::new(Connections::new(ClientOptions { tls, ..ClientOptions::default() }), &address))
}
