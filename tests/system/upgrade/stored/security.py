"""A SCRAM user with ACLs and a quota."""

from collections.abc import Iterator

import pytest

from ottla.client import AuthenticationFailed, AuthorizationFailed
from tests.system.upgrade.site import Site

_NURSE = (("user", "nurse"),)


def store_and_check(site: Site) -> Iterator[None]:
    site.produce("charts.ward", "stable")
    site.produce("charts.psychiatry", "confidential")
    site.ottla("users", "create", "nurse", site.bootstrap, "--yes", stdin="the password of the nurse\n")
    site.ottla("acls", "allow", "nurse", "read", site.bootstrap, "--topic", "charts.*", "--yes")
    site.ottla("acls", "deny", "nurse", "all", site.bootstrap, "--topic", "charts.psychiatry", "--yes")
    with site.admin() as admin:
        admin.alter_quotas(_NURSE, {"consumer_byte_rate": 1e6})

    yield

    login = {
        "bootstrap_servers": site.sasl_bootstrap,
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_username": "nurse",
        "sasl_password": "the password of the nurse",
    }
    assert site.values("charts.ward", **login) == ["stable"]
    with pytest.raises(AuthorizationFailed):
        site.values("charts.psychiatry", **login)
    with pytest.raises(AuthenticationFailed):
        site.values("charts.ward", **login | {"sasl_password": "a guess"})
    with site.admin() as admin:
        assert admin.describe_quotas([], strict=False) == {_NURSE: {"consumer_byte_rate": 1e6}}
