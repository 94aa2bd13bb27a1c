"""NATS JetStream with file storage, under `nats bench js pub`."""

import json
import socket
import uuid

from packages import class_path, go_program
from processes import HOST, Side

STREAM = "peers"


class Nats(Side):
    warm_up_share = 0.1
    keeps_generators = False

    def start(self):
        routes = [f"{HOST}:{self.port(member) + 1}" for member in range(self.copies)]
        for member, route in enumerate(routes):
            store = {"store_dir": f"store{member}"} | ({"sync_interval": "always"} if self.syncs else {})
            # A killed generator leaves its atomic batches open for 10 s, and they would count against the next one.
            store["limits"] = {"batch": {"max_inflight_per_stream": 1000}}
            settings = {"server_name": f"n{member}", "listen": f"{HOST}:{self.port(member)}", "jetstream": store}
            if self.copies > 1:
                settings["cluster"] = {"name": "peers", "listen": route, "routes": [f"nats://{to}" for to in routes]}
            file = self.folder / f"{member}.conf"
            file.write_text(json.dumps(settings, indent=2))
            self.start_broker([go_program("nats-server"), "-c", file])
        self.until("the stream", lambda: self.ask("CREATE", 2, name=STREAM, storage="file", num_replicas=self.copies,
                                                  allow_atomic=True, allow_batched=True))

    def generator(self, load):
        # Only an atomic batch shares one fsync.
        batch = ["atomic", "--batch", 16, "--clients", 32] if self.syncs else ["fast"]
        shape = ["async", "--batch", 500] if load == "single" else batch
        return [go_program("nats"), "--server", self.leader(), "bench", "js", "pub", *shape, STREAM,
                "--stream", STREAM, "--size", self.options.body, "--msgs", 10**8, "--no-progress"]

    def leader(self):
        member = int(self.ask("INFO", 60)["cluster"]["leader"][1:]) if self.copies > 1 else 0
        return f"{HOST}:{self.port(member)}"

    def driver(self):
        return class_path("jnats"), "NatsDriver", self.leader(), STREAM

    def offsets(self):
        return [self.ask("INFO", 60)["state"]["last_seq"]]

    def discard(self):
        self.ask("PURGE", 60)

    def ask(self, verb, seconds, **fields):
        body, inbox = json.dumps(fields), f"_INBOX.{uuid.uuid4().hex}"
        lines = ["CONNECT {}", f"SUB {inbox} 1", f"PUB $JS.API.STREAM.{verb}.{STREAM} {inbox} {len(body)}", body, ""]
        with socket.create_connection((HOST, self.port(0)), timeout=seconds) as stream, stream.makefile("rb") as reader:
            stream.sendall("\r\n".join(lines).encode())
            answer = next((json.loads(line) for line in reader if line.startswith(b"{")), {"error": "no answer"})
        if "error" in answer:
            raise OSError(f"{verb} of the stream failed: {answer['error']}")
        return answer
