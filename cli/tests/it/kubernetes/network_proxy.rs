//! Tests of the commands behind a network proxy.

use std::process::Output;
use std::sync::{Arc, Mutex};

use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;

use super::api_server::ApiServer;
use super::{combined_output, server};

/// A name for the proxy rules, which exempt loopback addresses. It resolves to 127.0.0.1 without DNS.
const HOST: &str = "127.1";
const CERTIFIED_NAME: &str = "kubernetes.test";
const STATUS: &[&str] = &["status", "mq"];

#[test]
fn https_proxy_is_used_with_its_credentials() {
    let network = Network::start(server());
    let expected = network.server.gantry(STATUS);
    let basic = "Basic bWVAY29ycDphL2I=";
    let cases = [
        ("http", Role::HttpProxy, basic),
        ("https", Role::HttpsProxy, basic),
        ("socks5", Role::SocksProxy, "me@corp:a/b"),
    ];

    for (scheme, role, credentials) in cases {
        let proxy = format!("{scheme}://me@corp:a%2Fb@127.0.0.1:{}", network.listen(role));
        let output = network.gantry(STATUS, &[("HTTPS_PROXY", &proxy), ("NO_PROXY", "localhost,127.0.0.1,")]);

        assert_eq!(output, expected, "{scheme}");
        assert_eq!(network.take_credentials(), [credentials], "{scheme}");
    }
}

#[test]
fn a_server_in_no_proxy_is_reached_directly() {
    let network = Network::start(server());
    let working = format!("http://127.0.0.1:{}", network.listen(Role::HttpProxy));

    for proxy in [&working, "not a URL"] {
        let output = network.gantry(STATUS, &[("https_proxy", proxy), ("no_proxy", HOST)]);

        assert!(output.status.success(), "{output:?}");
        assert!(network.take_credentials().is_empty());
    }
}

#[test]
fn proxy_url_of_the_kubeconfig_overrides_the_variables() {
    let mut network = Network::start(server());
    network.cluster["proxy-url"] = json!(format!("socks5://127.0.0.1:{}", network.listen(Role::SocksProxy)));
    let other = format!("http://other:user@127.0.0.1:{}", network.listen(Role::HttpProxy));

    for arguments in [STATUS, &["status", "mq", "--context", "usual"]] {
        let output = network.gantry(arguments, &[("HTTPS_PROXY", &other), ("NO_PROXY", "*")]);

        assert!(output.status.success(), "{output:?}");
        assert_eq!(network.take_credentials(), [""]);
    }
}

#[test]
fn the_certificate_of_the_server_is_verified_behind_a_proxy() {
    let mut network = Network::start(server());
    network.cluster["tls-server-name"] = json!("other.test");
    let proxy = format!("127.0.0.1:{}", network.listen(Role::HttpProxy));

    let output = network.gantry(STATUS, &[("HTTPS_PROXY", &proxy)]);

    assert!(combined_output(&output).contains("invalid peer certificate"), "{output:?}");
    assert_eq!(network.take_credentials(), [""]);
}

#[test]
fn an_unusable_proxy_is_named_without_its_password_and_not_bypassed() {
    let network = Network::start(server());
    let address = format!("127.0.0.1:{}", network.listen(Role::RejectingProxy));
    let cases = [
        (
            "http",
            format!("proxy http://{address}/ of HTTPS_PROXY: tunnel error: proxy authorization required"),
        ),
        ("ftp", format!("HTTPS_PROXY is \"ftp://{address}\"; use SCHEME://")),
    ];

    for (scheme, expected) in cases {
        let output = network.gantry(STATUS, &[("HTTPS_PROXY", &format!("{scheme}://me:sesame@{address}"))]);

        let text = combined_output(&output);
        assert!(!output.status.success() && text.contains(&expected) && !text.contains("sesame"), "{text}");
    }
    assert!(network.server.store.lock().requests.is_empty());
}

#[test]
fn ports_are_forwarded_through_the_proxy() {
    let (up, server, _place) = super::laptop::start("");
    let mut network = Network::start(server);
    // The server is plain HTTP at an address that rejects every request, so only the proxy leads to it.
    network.cluster["server"] = json!(format!("http://{HOST}:{}", network.listen(Role::RejectingProxy)));
    let proxy = format!("127.0.0.1:{}", network.listen(Role::RedirectingProxy));

    let output = network.gantry(&["topic", "create", "orders", "-n", "messaging"], &[("HTTP_PROXY", &proxy)]);

    assert_eq!(combined_output(&output), "topic orders created with 8 queues on mq-broker-0, mq-broker-1\n");
    assert_eq!(up.stop(rustix::process::Signal::TERM).0.code(), Some(0));
}

/// The fake API server behind TLS, and proxies.
struct Network {
    server: ApiServer,
    /// The kubeconfig's entry for the server.
    cluster: Value,
    relay: Arc<Relay>,
    runtime: Runtime,
}

#[derive(Clone, Copy)]
enum Role {
    TlsServer,
    HttpProxy,
    HttpsProxy,
    SocksProxy,
    RejectingProxy,
    /// Connects every tunnel to the API server's plain port.
    RedirectingProxy,
}

impl Network {
    fn start(server: ApiServer) -> Network {
        let issued = rcgen::generate_simple_self_signed([CERTIFIED_NAME.to_owned()]).unwrap();
        let authority = server.dir().join("ca.crt");
        std::fs::write(&authority, issued.cert.pem()).unwrap();
        let key = PrivatePkcs8KeyDer::from(issued.signing_key.serialize_der());
        let tls = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![issued.cert.der().clone()], key.into());

        let relay = Arc::new(Relay {
            api_server: server.address.trim_start_matches("http://").to_owned(),
            tls: Arc::new(tls.unwrap()).into(),
            credentials: Mutex::default(),
        });
        let cluster = json!({ "certificate-authority": authority, "tls-server-name": CERTIFIED_NAME });
        let mut network = Network { server, cluster, relay, runtime: Runtime::new().unwrap() };
        network.cluster["server"] = json!(format!("https://{HOST}:{}", network.listen(Role::TlsServer)));
        network
    }

    fn listen(&self, role: Role) -> u16 {
        let listener = self.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let port = listener.local_addr().unwrap().port();

        let relay = self.relay.clone();
        self.runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay.clone().serve(role, client));
            }
        });
        port
    }

    fn gantry(&self, arguments: &[&str], variables: &[(&str, &str)]) -> Output {
        let mut command = self.server.prepared(env!("CARGO_BIN_EXE_gantry").into(), arguments);
        let file = self.server.dir().join("kubeconfig");
        let mut kubeconfig: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        kubeconfig["clusters"][0]["cluster"] = self.cluster.clone();
        std::fs::write(file, kubeconfig.to_string()).unwrap();

        for name in ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"] {
            command.env_remove(name).env_remove(name.to_lowercase());
        }
        command.envs(variables.iter().copied()).output().unwrap()
    }

    /// Returns the distinct credentials of the tunnels since the last call. An anonymous tunnel has an empty string.
    fn take_credentials(&self) -> Vec<String> {
        let mut credentials = std::mem::take(&mut *self.relay.credentials.lock().unwrap());
        credentials.dedup();
        credentials
    }
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

struct Relay {
    api_server: String,
    tls: TlsAcceptor,
    credentials: Mutex<Vec<String>>,
}

impl Relay {
    async fn serve(self: Arc<Relay>, role: Role, client: TcpStream) -> std::io::Result<()> {
        let mut client: Box<dyn Stream> = match role {
            Role::TlsServer | Role::HttpsProxy => Box::new(self.tls.accept(client).await?),
            _ => Box::new(client),
        };

        let target = match role {
            Role::TlsServer => self.api_server.clone(),
            Role::HttpProxy | Role::HttpsProxy => self.answer_connect(&mut client, "200 OK").await?,
            Role::SocksProxy => self.answer_socks(&mut client).await?,
            Role::RejectingProxy => return self.answer_connect(&mut client, "407 Rejected").await.map(drop),
            Role::RedirectingProxy => {
                self.answer_connect(&mut client, "200 OK").await?;
                self.api_server.clone()
            }
        };

        let mut server = TcpStream::connect(target).await?;
        copy_bidirectional(&mut client, &mut server).await.map(drop)
    }

    /// Answers a `CONNECT` request, and returns its target.
    async fn answer_connect(&self, client: &mut impl Stream, status: &str) -> std::io::Result<String> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(client.read_u8().await?.into());
        }
        let target = head.strip_prefix("CONNECT ").unwrap().split(' ').next().unwrap();
        let credentials = head.lines().find_map(|line| line.strip_prefix("Proxy-Authorization: "));
        self.credentials.lock().unwrap().push(credentials.unwrap_or_default().to_owned());

        client.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await?;
        client.flush().await?;
        Ok(target.to_owned())
    }

    /// Answers the handshake of RFC 1928 and RFC 1929, and returns its target.
    async fn answer_socks(&self, client: &mut impl Stream) -> std::io::Result<String> {
        assert_eq!(client.read_u8().await?, 5);
        let offers_password = read_counted(client).await?.contains('\x02');
        client.write_all(&[5, if offers_password { 2 } else { 0 }]).await?;

        let mut credentials = String::new();
        if offers_password {
            assert_eq!(client.read_u8().await?, 1);
            let user = read_counted(client).await?;
            let password = read_counted(client).await?;
            credentials = format!("{user}:{password}");
            client.write_all(&[1, 0]).await?;
        }
        self.credentials.lock().unwrap().push(credentials);

        assert_eq!(client.read_u32().await?.to_be_bytes(), [5, 1, 0, 3], "the proxy resolves the name");
        let host = read_counted(client).await?;
        let port = client.read_u16().await?;
        client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
        Ok(format!("{host}:{port}"))
    }
}

async fn read_counted(client: &mut impl Stream) -> std::io::Result<String> {
    let mut bytes = vec![0; client.read_u8().await?.into()];
    client.read_exact(&mut bytes).await?;
    Ok(String::from_utf8(bytes).unwrap())
}
