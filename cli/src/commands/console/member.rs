//! Connections of a console that runs as part of its cluster. They use the members' certificate, which is reloaded when
//! renewed.

use std::path::Path;

use client::routes::Routes;
use client::{ClientOptions, Connections};
use daemon::metrics::Metrics;

use crate::whom::{self, Whom};

/// Returns routes without credentials: requests are signed as the logged-in user.
pub fn routes(whom: &whom::Arguments, tls_file: &Path) -> anyhow::Result<Routes> {
    let Whom::NameServer { address, .. } = whom::whom(whom, None)? else {
        anyhow::bail!("--member-tls needs a name server; give -n HOST:PORT");
    };
    let config = daemon::tls::Config::of_caller(tls_file.to_owned());
    let tls = daemon::tls::start(&config, &Metrics::new())?.connector();
    Ok(Routes::new(Connections::new(ClientOptions { tls, ..ClientOptions::default() }), &address))
}
