"""Tests that a node reports the expiry of the certificates that it actually uses."""

import time
from pathlib import Path

import pytest

from ottla.net.tls.contexts import server_context
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.settings import TlsSettings
from ottla.server.node.security.certificate_files import AUTHORITY, create_certificate


@pytest.mark.parametrize(("host", "days"), [("localhost", 90), ("another-node", 5)])
def test_only_an_accepted_renewal_extends_the_reported_expiry(host: str, days: int, tmp_path: Path) -> None:
    now_s = int(time.time())
    path = create_certificate(str(tmp_path), "node", ["localhost"], now_s * 1000, days=5)
    settings = TlsSettings(
        keystore_location=path, truststore_location=str(tmp_path / AUTHORITY), allow_san_changes=False
    )
    context = CurrentContext(server_context, lambda: settings)
    create_certificate(str(tmp_path), "node", [host, "one-more-name"], now_s * 1000, days=90)
    days_left = {subject: (expiry_s - now_s) / 86_400 for subject, expiry_s in context.expiries().items()}
    assert days_left == {"CN=node": days, "CN=Ottla authority": 3_650}
