"""Tests that the ransomware advice protects the mirror's old segments in MinIO."""

import os
import shutil
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.backup.test_encrypted_mirror import Stores
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.system.backup.commands import ottla
from tests.system.backup.test_s3 import variables_of
from tests.system.connectors.s3_server import SECRET, USER, S3Server

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("minio"), reason="minio is not installed"),
]

_BUCKET = "locked"


@pytest.mark.parametrize("renews", [True, False])
def test_old_history_survives_an_attack_only_with_renewed_locks(tmp_path: Path, renews: bool) -> None:
    stores = Stores(tmp_path)
    with S3Server(tmp_path) as server, closing(client_of(server)) as s3:
        variables = variables_of(server) | {"OTTLA_BACKUP_KEY": ""}
        s3.create_bucket(Bucket=_BUCKET, ObjectLockEnabledForBucket=True)
        upload(s3, stores.mirror)  # without a lock, like segments whose first lock has ended
        rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}
        s3.put_object_lock_configuration(
            Bucket=_BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
        )
        upload(s3, stores.backup)
        if renews:
            page = blocks(ROOT / "docs/operations/disaster-recovery.md")
            (script,) = (block.text for block in page if block.language == "python")
            subprocess.run([sys.executable, "-c", script, _BUCKET], env=os.environ | variables, check=True)
        attack(s3)
        for version in s3.list_object_versions(Bucket=_BUCKET)["Versions"]:
            source = {"Bucket": _BUCKET, "Key": version["Key"], "VersionId": version["VersionId"]}
            s3.copy_object(Bucket=_BUCKET, Key=f"saved/{version['Key']}", CopySource=source)
        saved = (f"s3://{_BUCKET}/saved/backup", f"--mirror=s3://{_BUCKET}/saved/mirror")
        ottla("backup", "verify", *saved, variables=variables, code=0 if renews else 3)


def client_of(server: S3Server) -> Any:
    return boto3.client(
        "s3", "us-east-1", endpoint_url=server.url, aws_access_key_id=USER, aws_secret_access_key=SECRET
    )


def upload(s3: Any, directory: Path) -> None:
    for file in filter(Path.is_file, directory.rglob("*")):
        s3.put_object(Bucket=_BUCKET, Key=str(file.relative_to(directory.parent)), Body=file.read_bytes())


def attack(s3: Any) -> None:
    """With the administrator's credentials, delete all versions that have no lock, and hide the others."""
    for version in s3.list_object_versions(Bucket=_BUCKET)["Versions"]:
        with suppress(ClientError):
            s3.delete_object(
                Bucket=_BUCKET,
                Key=version["Key"],
                VersionId=version["VersionId"],
                BypassGovernanceRetention=True,
            )
        s3.delete_object(Bucket=_BUCKET, Key=version["Key"])
