"""The certificates and users of one run of the production benchmark. All sides share them."""

import secrets
import socket
import ssl
import subprocess
from pathlib import Path

from processes import HOST
from remoting import User

MEMBER_NAME = "members.gantry.internal"


class Credentials:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.admin = User("admin", secrets.token_hex(16))
        self.inner = User("inner", secrets.token_hex(16))
        # Not a super user, so that the brokers evaluate its permissions.
        self.application = User("application", secrets.token_hex(16))

        self.issue("ca", "basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign")
        self.issue("server", f"subjectAltName=IP:{HOST}", "extendedKeyUsage=serverAuth")
        self.issue("member", f"subjectAltName=DNS:{MEMBER_NAME}", "extendedKeyUsage=serverAuth,clientAuth")

    def issue(self, name: str, *extensions: str) -> None:
        issuer = [] if name == "ca" else ["-CA", "ca.crt", "-CAkey", "ca.key"]
        command = ["openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                   "-noenc", "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.crt", *issuer]
        for extension in extensions:
            command += ["-addext", extension]

        result = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        if result.returncode:
            raise RuntimeError(f"create {name}.crt, which needs OpenSSL 3: {result.stderr}")

    def server_settings(self) -> dict[str, object]:
        return {"tls.server.mode": "enforcing",
                "tls.server.certPath": self.folder / "server.crt", "tls.server.keyPath": self.folder / "server.key"}

    def member_settings(self) -> dict[str, object]:
        return {"tls.internal.mode": "enforcing", "tls.internal.trustCertPath": self.folder / "ca.crt",
                "tls.internal.certPath": self.folder / "member.crt", "tls.internal.keyPath": self.folder / "member.key"}

    def client_settings(self) -> dict[str, object]:
        return {"tls.enable": "true", "tls.test.mode.enable": "false",
                "tls.client.authServer": "true", "tls.client.trustCertPath": self.folder / "ca.crt"}

    def client_tls(self, plain: socket.socket) -> ssl.SSLSocket:
        return ssl.create_default_context(cafile=self.folder / "ca.crt").wrap_socket(plain, server_hostname=HOST)

    def member_tls(self, plain: socket.socket) -> ssl.SSLSocket:
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.load_cert_chain(self.folder / "member.crt", self.folder / "member.key")
        return context.wrap_socket(plain, server_hostname=MEMBER_NAME)
