"""The other site: a MinIO that holds replicas, backups and the source of imports, and the links to it.

Invariant: the cluster reaches it only through a link, and the judge only directly.
"""

import select
import socket
import socketserver
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.operator.s3 import ACCESS_KEY, SECRET_KEY, Client
from tests.operator.site import READY_SECONDS, Site

PORT: Final = 8000
SLOW_BYTES_PER_SECOND: Final = 100_000
REPLICAS, BACKUPS = "replicas", "backups"
SOURCES: Final = ("logs", "photos")


class Link(socketserver.ThreadingTCPServer):
    """A relay to the store that can be slow or cut."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), socketserver.BaseRequestHandler)
        self.url = f"http://127.0.0.1:{port}"
        self.is_cut = False
        self.is_slow = False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        # Either side may break the connection, which the other then sees closed.
        with suppress(OSError), socket.create_connection(("127.0.0.1", PORT)) as store:
            while not self.is_cut:
                for side in select.select([request, store], [], [], 0.5)[0]:
                    if not (data := side.recv(1 << 15)) or self.is_cut:
                        return
                    if self.is_slow:
                        time.sleep(len(data) / SLOW_BYTES_PER_SECOND)
                    (store if side is request else request).sendall(data)


class Outside:
    def __init__(self, site: Site, program: Path) -> None:
        self.client = Client(PORT)
        self.link = Link(PORT + 1)  # for replication and imports
        self.backup_link = Link(PORT + 2)
        self.disk = site.disk("minio")
        self._site = site
        self._program = program
        self.start()

    def start(self) -> None:
        """Start it as its service does, with a script that creates the buckets that are missing."""
        self._site.note(f"minio server {self.disk.path} &")
        settings = {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY, "HOME": str(self._site.top)}
        settings |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "MINIO_CI_CD": "1"}
        words = [self._program, "server", "--quiet", "--address", f"127.0.0.1:{PORT}", self.disk.path]
        with (self._site.top / "minio.log").open("ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *words], env=clean_environment() | settings, stdout=log, stderr=log
            )
        for bucket in (REPLICAS, BACKUPS, *SOURCES):
            eventually(lambda b=bucket: self.client.send("PUT", b).status in (200, 409), READY_SECONDS, "MinIO serves")

    def kill(self) -> None:
        self._site.note("kill -KILL %minio")
        self._process.kill()
        self._process.wait()
