//! Sets up images, the nodes and the operator before the first scenario, and tears them down afterwards.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tests::command::program;

use crate::kube::{Kube, run, script};
use crate::say;

/// The namespace of the operator.
pub const SYSTEM: &str = "gantry-system";
/// The workspace version, which new clusters get. [`NEXT_VERSION`] is the upgrade target.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
pub const NEXT_VERSION: &str = "1.0.1";
/// This build also runs under the version of the previous release, whose own programs take minutes to compile.
pub const PREVIOUS_VERSION: &str = "0.3.0";

/// Image name prefix under which nodes find the preloaded images without pulling.
pub const PREFIX: &str = "docker.io/library/";

/// The operator's image must be the first.
const IMAGES: &[&str] = &[
    "gantry-operator",
    "gantry",
    "gantry-broker",
    "gantry-controller",
    "gantry-gateway",
    "gantry-namesrv",
    "gantry-proxy",
];

/// Builds the images, starts the nodes and installs the operator; with `keep`, all of it stays.
pub fn up(nodes: u32, keep: bool) -> (Kube, Teardown) {
    let down = Teardown::new(keep);
    if std::env::var_os("E2E_AS_IS").is_some() {
        return (Kube::connect(), down);
    }
    let images = timed("images", images);
    timed("nodes", || {
        println!("{}", run(script().args(["up", &nodes.to_string()]).env("KUBE_OWNER", down.owner())).trim())
    });
    let kube = Kube::connect();
    std::thread::scope(|scope| {
        scope.spawn(|| timed("volumes", || kube.volumes()));
        timed("load images", || run(script().arg("load").args(&images)));
    });
    timed("operator", || operator(&kube, &images[0]));
    (kube, down)
}

/// Installs or upgrades the chart as the README describes, and checks that the plain YAML would be accepted too.
fn operator(kube: &Kube, image: &Path) {
    let sum = run(Command::new("sha256sum").arg(image));
    // The image checksum annotation replaces operator pods that run an older image of the same name. Several scenarios
    // restart pods concurrently.
    helm(&format!(
        "upgrade --install gantry-operator charts/gantry-operator -n {SYSTEM} --create-namespace \
         --set image.prefix={PREFIX} --set rollout.maxClusters=8 --set logging.format=Text \
         --set-string podAnnotations.image={}",
        &sum[..12]
    ));
    kube.ctl(&format!("rollout status -n {SYSTEM} deployment/gantry-operator --timeout=120s"));
    // Helm has written the same objects.
    for apply in [
        "apply --server-side --force-conflicts -f deploy/kubernetes/crds.yaml",
        "apply -f deploy/kubernetes/operator.yaml",
    ] {
        run(kube.kubectl().args(apply.split(' ')).arg("--dry-run=server").current_dir(root()));
    }
}

/// Runs `helm` with whitespace-separated arguments in the workspace root.
///
/// # Panics
/// When it fails.
pub fn helm(args: &str) {
    run(script().arg("helm").args(args.split_whitespace()).current_dir(root()));
}

/// Packs the programs of this build into images, and returns the archives: the operator's first. `E2E_IMAGES=release` builds
/// the images that are shipped instead, which takes a release build.
fn images() -> Vec<PathBuf> {
    let directory = root().join("target/images-e2e");
    let mut archives = match std::env::var("E2E_IMAGES").as_deref() {
        Ok("release") => build_release_images(&directory),
        Ok(other) => panic!("E2E_IMAGES={other}: the only value is release"),
        Err(_) => IMAGES.iter().map(|name| pack_image(name, &directory)).collect(),
    };

    archives.push(run(&mut Command::new(here().join("kube/client-image"))).trim().into());
    archives
}

fn build_release_images(directory: &Path) -> Vec<PathBuf> {
    let mut archives = Vec::new();
    for version in [VERSION, NEXT_VERSION, PREVIOUS_VERSION] {
        let directory = directory.join(version);
        run(Command::new(root().join("deploy/images")).arg(&directory).env("VERSION", version));
        archives.extend(IMAGES.iter().map(|name| directory.join(format!("{name}.tar"))));
    }
    archives
}

/// All versions are tags of one archive, so that each node imports the program once.
fn pack_image(name: &str, directory: &Path) -> PathBuf {
    let archive = directory.join(format!("{name}.tar"));
    let image = format!("library/{name}:{VERSION},{NEXT_VERSION},{PREVIOUS_VERSION}");
    run(Command::new(here().join("kube/program-image")).arg(program(name)).arg(image).arg(&archive));
    archive
}

/// Tears down the Kubernetes cluster when dropped. A helper shell waits for its input to close, so teardown also
/// happens if this process is killed.
pub struct Teardown {
    watch: Option<Child>,
}

impl Teardown {
    fn new(keep: bool) -> Teardown {
        let up_already = script().arg("config").output().is_ok_and(|output| output.status.success());
        if keep || up_already {
            say!("kube", "it stays up{}", if up_already { ", as it was found" } else { "" });
            return Teardown { watch: None };
        }
        use std::os::unix::process::CommandExt;
        // Another command of `kube` may be at work when this process is killed.
        let wait = "cat >/dev/null; for try in 1 2 3 4 5 6 7 8 9 10; do \"$0\" down && exit 0; sleep 2; done 2>/dev/null";
        let watch = Command::new("sh")
            .args(["-c", wait])
            .arg(here().join("kube/kube"))
            .env("KUBE_OWNER", std::process::id().to_string())
            .stdin(Stdio::piped())
            // A separate process group shields it from Ctrl-C.
            .process_group(0)
            .spawn()
            .expect("sh starts");
        Teardown { watch: Some(watch) }
    }

    fn owner(&self) -> String {
        self.watch.as_ref().map(|_| std::process::id().to_string()).unwrap_or_default()
    }
}

impl Drop for Teardown {
    fn drop(&mut self) {
        let Some(mut watch) = self.watch.take() else { return };
        if let Some(mut input) = watch.stdin.take() {
            let _ = input.flush();
        }
        let ended = watch.wait();
        say!("kube", "down: {}", ended.map_or_else(|e| e.to_string(), |status| status.to_string()));
    }
}

fn timed<T>(what: &str, act: impl FnOnce() -> T) -> T {
    let begin = Instant::now();
    let result = act();
    let seconds = Duration::as_secs_f64(&begin.elapsed());
    say!("kube", "{what}: {seconds:.1} s");
    result
}

fn here() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the root of the workspace.
pub fn root() -> &'static Path {
    here().parent().expect("this crate lies in the workspace")
}
