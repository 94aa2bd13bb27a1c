//! The development image under containerd, used from outside through forwarded ports. It needs no Kubernetes, but root
//! and containerd, which only these scenarios may assume.

use tests::command::{gantry, output, script};

use crate::kube::Kube;

pub fn container(_: &Kube, _: &str) -> String {
    output(script("deploy/container").arg(gantry())).trim().to_owned()
}
