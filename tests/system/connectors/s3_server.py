"""An S3 server with one bucket: MinIO if it is installed, and otherwise moto."""

import logging
import os
import shutil
import subprocess
from contextlib import closing, suppress
from pathlib import Path
from typing import Self

import boto3
from botocore.exceptions import BotoCoreError, ClientError
from moto.server import ThreadedMotoServer
from obstore.store import S3Store

from tests.support.certificates import Certificates
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

BUCKET, USER, SECRET = "archive", "archivist", "change-this-secret"


class S3Server:
    """It keeps its objects when it is killed. moto has them in the memory of this process."""

    def __init__(
        self, directory: Path, certificates: Certificates | None = None, host: str = "127.0.0.1"
    ) -> None:
        """`certificates` turn on TLS, and need MinIO."""
        self._certificates = certificates
        (self.port,) = free_ports(1)
        self._host = host
        self._directory = directory
        self.url = f"{'https' if certificates else 'http'}://{host}:{self.port}"
        self.minio = shutil.which("minio")
        self.keys = {
            "s3.bucket.name": BUCKET,
            "store.url": self.url,
            "aws.access.key.id": USER,
            "aws.secret.access.key": SECRET,
        }
        self.bucket = S3Store(
            BUCKET,
            config={"endpoint": self.url, "access_key_id": USER, "secret_access_key": SECRET},
            client_options={"allow_http": True},
        )

    def start(self) -> None:
        if self.minio is None:
            logging.getLogger("werkzeug").setLevel(logging.ERROR)
            self._moto = ThreadedMotoServer(self._host, self.port, verbose=False)
            self._moto.start()
            return
        own = {"UPDATE": "off", "BROWSER": "off", "ROOT_USER": USER, "ROOT_PASSWORD": SECRET}
        keys = self._directory / "certificates"
        keys.mkdir(exist_ok=True)
        if self._certificates is not None:
            pem = self._certificates.server.read_text()
            for name, label in (("public.crt", "CERTIFICATE"), ("private.key", "PRIVATE KEY")):
                start, end = (f"-----{word} {label}-----" for word in ("BEGIN", "END"))
                (keys / name).write_text(pem[pem.index(start) : pem.index(end)] + end)
        self._process = subprocess.Popen(
            [
                self.minio,
                "server",
                str(self._directory / "minio"),
                "--address",
                f"{self._host}:{self.port}",
                f"--certs-dir={keys}",
            ],
            env=os.environ | {f"MINIO_{name}": value for name, value in own.items()},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )

    def kill(self) -> None:
        if self.minio is None:
            self._moto.stop()
        else:
            self._process.kill()
            self._process.wait()

    def paths(self, folder: str) -> list[str]:
        return sorted(each["path"] for each in self.bucket.list(folder).collect())

    def lines(self, folder: str) -> list[bytes]:
        """Return the lines of all objects below a folder."""
        contents = (bytes(self.bucket.get(path).bytes()) for path in self.paths(folder))
        return [line for content in contents for line in content.splitlines()]

    def __enter__(self) -> Self:
        self.start()
        wait_until(self._create_bucket)
        return self

    def __exit__(self, *error: object) -> None:
        self.kill()

    def _create_bucket(self) -> bool:
        client = boto3.client(
            "s3",
            "us-east-1",
            endpoint_url=self.url,
            aws_access_key_id=USER,
            aws_secret_access_key=SECRET,
            verify=self._certificates and str(self._certificates.authority),
        )
        with closing(client), suppress(BotoCoreError, ClientError):
            client.create_bucket(Bucket=BUCKET)
            return True
        return False
