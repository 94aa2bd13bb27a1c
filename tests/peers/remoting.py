"""Single requests in RocketMQ's remoting protocol, for setting a cluster up and inspecting it."""

import base64
import contextlib
import hmac
import json
from collections.abc import Callable
from typing import NamedTuple

from processes import exchange


class User(NamedTuple):
    name: str
    password: str


class Rejected(OSError):
    """The server responded with a code other than success."""

    def __init__(self, request_code: int, response: dict) -> None:
        super().__init__(f"request {request_code} was rejected: {response}")
        self.code = response["code"]


def ask(port: int, code: int, body: bytes = b"", *, user: User | None = None, tls: Callable = contextlib.nullcontext,
        **fields: object) -> dict:
    """Returns the response's header, with its body under "body". `tls` wraps the socket."""
    texts = {key: str(value) for key, value in fields.items()}
    if user:
        texts["AccessKey"] = user.name
        signed = "".join(texts[key] for key in sorted(texts)).encode() + body
        texts["Signature"] = base64.b64encode(hmac.digest(user.password.encode(), signed, "sha1")).decode()
    header = json.dumps({"code": code, "language": "JAVA", "version": 475, "opaque": 1, "flag": 0,
                         "serializeTypeCurrentRPC": "JSON", "extFields": texts}).encode()

    frame = exchange(port, len(header).to_bytes(4, "big") + header + body, tls)
    header_end = 4 + int.from_bytes(frame[1:4], "big")
    response = json.loads(frame[4:header_end])
    if response["code"]:
        raise Rejected(code, response)
    return response | {"body": frame[header_end:]}
