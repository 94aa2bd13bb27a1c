//! What depends on environment variables: static credentials, workload identity and proxies. The client runs in a child
//! process, in whose environment every metadata service is the mock.

use std::net::SocketAddr;

use archive::Location;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use super::server::{Request, Response, Server, error, header, response, tls_acceptor};

const STATIC_KEYS: [(&str, &str); 2] =
    [("AWS_ACCESS_KEY_ID", "static\n"), ("AWS_SECRET_ACCESS_KEY", "secret")];
const WORKLOAD: (&str, &str) = ("CHILD_WORKLOAD_IDENTITY", "true");

#[tokio::test]
async fn only_workload_identity_asks_an_identity_service() {
    if ran_as_child().await {
        return;
    }
    let mocks = Mocks::start(identity_service).await;
    let token = mocks.home.path().join("token");
    std::fs::write(&token, "projected").unwrap();
    let token = token.to_str().unwrap();
    let pod_identity = format!("{}/v1/credentials", mocks.identity.endpoint);
    let web = [WORKLOAD, ("AWS_WEB_IDENTITY_TOKEN_FILE", token), ("AWS_ROLE_ARN", "role"), STATIC_KEYS[0]];
    let pod = [
        WORKLOAD,
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &pod_identity),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
    ];
    let federated = [
        WORKLOAD,
        ("AZURE_CLIENT_ID", "id"),
        ("AZURE_TENANT_ID", "t"),
        ("AZURE_FEDERATED_TOKEN_FILE", token),
    ];
    for (scheme, variables, first_path, authorization) in [
        ("s3", &STATIC_KEYS[..], None, "Credential=static/"),
        ("s3", &web, Some("/"), "Credential=web/"),
        ("s3", &pod, Some("/v1/credentials"), "Credential=temporary/"),
        ("s3", &[WORKLOAD], Some("/latest/api/token"), "Credential=temporary/"),
        (
            "gs",
            &[WORKLOAD],
            Some("/computeMetadata/v1/instance/service-accounts/default/token"),
            "Bearer google",
        ),
        ("az", &federated, Some("/t/oauth2/v2.0/token"), "Bearer azure"),
    ] {
        assert_eq!(mocks.read(scheme, variables).await, "content", "{variables:?}");
        assert_eq!(mocks.identity.take_requests().first().map(|request| request.uri().path()), first_path);
        let request = mocks.storage.take_requests().remove(0);
        assert!(header(&request, "authorization").contains(authorization), "{request:?}");
    }
    for (scheme, variables) in [("s3", &web[1..]), ("s3", &[]), ("gs", &[]), ("az", &federated[1..])] {
        let result = mocks.read(scheme, variables).await;
        assert!(
            result.contains("there are no credentials") && result.contains("workload identity"),
            "{result}"
        );
        assert_eq!(mocks.identity.take_requests().len() + mocks.storage.take_requests().len(), 0);
    }
}

#[tokio::test]
async fn a_failure_of_the_identity_service_is_not_a_missing_object() {
    if ran_as_child().await {
        return;
    }
    let mocks = Mocks::start(|_| error(404, "NoSuchKey")).await;
    let result = mocks.read("gs", &[WORKLOAD]).await;
    let expected =
        format!("get credentials through workload identity: {} responded 404", mocks.identity.endpoint);
    assert!(result.starts_with(&expected), "{result}");
}

#[tokio::test]
async fn tls_goes_through_the_https_proxy() {
    if ran_as_child().await {
        return;
    }
    let mocks = Mocks::start(identity_service).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://user:password@{}", listener.local_addr().unwrap());
    let storage = mocks.storage.address;
    let tunnel = tokio::spawn(async move { tunnel(listener.accept().await.unwrap().0, storage).await });
    let endpoint = format!("https://storage.localhost:{}", storage.port());
    let variables =
        [WORKLOAD, ("HTTPS_PROXY", &proxy), ("HTTP_PROXY", &proxy), ("CHILD_ENDPOINT", &endpoint)];
    assert_eq!(mocks.read("gs", &variables).await, "content");
    let head = tunnel.await.unwrap();
    assert!(
        head.starts_with("CONNECT storage.localhost:") && head.contains("dXNlcjpwYXNzd29yZA=="),
        "{head}"
    );
    let result = mocks.read("gs", &variables).await;
    assert!(result.contains("of HTTPS_PROXY failed") && !result.contains("password"), "{result}");
}

#[tokio::test]
async fn an_https_proxy_gets_its_credentials_only_through_verified_tls() {
    if ran_as_child().await {
        return;
    }
    const TLS_HANDSHAKE: u8 = 22;

    let mocks = Mocks::start(identity_service).await;
    let storage = mocks.storage.address;
    let (tls, authority) = tls_acceptor("proxy CA");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let tunnel = tokio::spawn(async move {
        loop {
            let (client, _) = listener.accept().await.unwrap();
            let mut start = [0; 256];
            let length = client.peek(&mut start).await.unwrap();
            assert_eq!(start[0], TLS_HANDSHAKE, "{}", start[..length].escape_ascii());
            if let Ok(client) = tls.accept(client).await {
                return tunnel(client, storage).await;
            }
        }
    });
    let proxy = format!("https://user:password@{address}");
    let endpoint = format!("https://storage.localhost:{}", storage.port());
    let variables = [WORKLOAD, ("HTTPS_PROXY", &proxy), ("CHILD_ENDPOINT", &endpoint)];

    let result = mocks.read("gs", &variables).await;
    let expected = format!("the proxy https://{address}/ of HTTPS_PROXY failed: invalid peer certificate");
    assert!(result.contains(&expected) && !result.contains("password"), "{result}");

    let bundle = mocks.home.path().join("bundle.crt");
    std::fs::write(&bundle, std::fs::read_to_string(&bundle).unwrap() + &authority).unwrap();
    assert_eq!(mocks.read("gs", &variables).await, "content");
    let head = tunnel.await.unwrap();
    assert!(head.contains("dXNlcjpwYXNzd29yZA=="), "{head}");
}

#[tokio::test]
async fn a_malformed_proxy_is_not_bypassed() {
    if ran_as_child().await {
        return;
    }
    let mocks = Mocks::start(identity_service).await;
    let endpoint = format!("https://storage.localhost:{}", mocks.storage.address.port());
    let variables = [WORKLOAD, ("HTTPS_PROXY", "ftp://user:sesame@127.0.0.1"), ("CHILD_ENDPOINT", &endpoint)];

    let result = mocks.read("gs", &variables).await;
    assert!(result.contains("HTTPS_PROXY is \"ftp://127.0.0.1\"") && !result.contains("sesame"), "{result}");
    assert_eq!(mocks.storage.take_requests().len(), 0);
}

/// Serves one connection as a proxy that leads to `server`. Returns the head of the client's request.
async fn tunnel(client: impl AsyncRead + AsyncWrite + Unpin, server: SocketAddr) -> String {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(client.read_line(&mut head).await.unwrap(), 0);
    }
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    client.flush().await.unwrap();

    let mut server = TcpStream::connect(server).await.unwrap();
    let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
    head
}

struct Mocks {
    storage: Server,
    identity: Server,
    /// Has the storage's CA as the system's bundle.
    home: TempDir,
}

impl Mocks {
    async fn start(identity: fn(&Request) -> Response) -> Mocks {
        let (storage, authority) = Server::with_tls(|_| response(200, &[], "content")).await;
        let home = TempDir::new().unwrap();
        std::fs::write(home.path().join("bundle.crt"), authority).unwrap();
        Mocks { storage, identity: Server::start(identity).await, home }
    }

    /// Runs the current test again, as the child that reads an object. Returns the content or the error.
    async fn read(&self, scheme: &str, variables: &[(&str, &str)]) -> String {
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", std::thread::current().name().unwrap()]).env_clear();
        child.env("HOME", self.home.path()).env("SSL_CERT_FILE", self.home.path().join("bundle.crt"));
        for name in [
            "AWS_ENDPOINT_URL_STS",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT",
            "AZURE_AUTHORITY_HOST",
            "IDENTITY_ENDPOINT",
        ] {
            child.env(name, &self.identity.endpoint);
        }
        for name in ["GCE_METADATA_HOST", "GCE_METADATA_IP"] {
            child.env(name, self.identity.address.to_string());
        }
        child.env("AZURE_STORAGE_ACCOUNT_NAME", "account");
        child.env("CHILD_URL", format!("{scheme}://archive")).env("CHILD_ENDPOINT", &self.storage.endpoint);
        let output = child.envs(variables.iter().copied()).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        let path = self.home.path().join("result");
        let result = std::fs::read_to_string(&path).unwrap();
        std::fs::remove_file(path).unwrap();
        result
    }
}

/// Does the child's work, if this process is the child.
async fn ran_as_child() -> bool {
    let variable = |name| std::env::var(name).ok();
    let Some(url) = variable("CHILD_URL") else { return false };
    let (endpoint, workload_identity) = (variable("CHILD_ENDPOINT"), variable(WORKLOAD.0).is_some());
    let result = match (Location { url, endpoint, workload_identity, ..Location::default() }).bucket() {
        Ok(bucket) => bucket.read("a", None).await.unwrap_or_else(|e| e.to_string().into()),
        Err(e) => e.to_string().into(),
    };
    std::fs::write(format!("{}/result", variable("HOME").unwrap()), result).unwrap();
    true
}

fn identity_service(request: &Request) -> Response {
    let text = format!("{} {} {:?}", request.uri(), header(request, "authorization"), request.body());
    let (path, has_token) = (request.uri().path(), text.contains("projected"));
    let temporary = r#"{ "AccessKeyId": "temporary", "SecretAccessKey": "s", "Token": "t", "Expiration": "2100-01-01T00:00:00Z" }"#;
    let body = match path {
        "/" if has_token => {
            "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId>\
             <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>\
             </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
        }
        "/v1/credentials" if has_token => temporary,
        "/latest/api/token" | "/latest/meta-data/iam/security-credentials/" => "role",
        "/latest/meta-data/iam/security-credentials/role" => temporary,
        "/t/oauth2/v2.0/token" if has_token => r#"{ "access_token": "azure", "expires_in": 3600 }"#,
        _ if path.starts_with("/computeMetadata/") => r#"{ "access_token": "google", "expires_in": 3600 }"#,
        _ => return error(403, "AccessDenied"),
    };
    response(200, &[], body)
}
