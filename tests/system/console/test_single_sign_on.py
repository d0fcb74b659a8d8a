"""Tests that the recipe in docs/operations/single-sign-on.md works with Keycloak, oauth2-proxy and
Chromium."""

import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, NamedTuple

import jwt
import pytest
from playwright.sync_api import Browser, Page, expect

from ottla.client.blocking import Admin
from ottla.config.properties_file import parse_properties
from tests.docs.page import blocks
from tests.support.console import console
from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output, wait_until
from tests.system.console.browser import check_page, new_page
from tests.system.console.keycloak import PASSWORD, Keycloak, running_keycloak

# With `alone`, Keycloak starts only once, and other tests can't delay the refresh of a short-lived token.
pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.needs("peer-keycloak", "oauth2-proxy", "curl")]

_RECIPE = ROOT / "docs/operations/single-sign-on.md"
_TOKEN_LIFESPAN_S = 45
"""The test shortens the lifespan and the refresh interval, so that it doesn't have to wait five minutes."""


class Hospital(NamedTuple):
    """The realm, and the values that replace the recipe's example addresses and paths."""

    keycloak: Keycloak
    directory: Path
    proxy_port: int
    console_port: int

    @property
    def url(self) -> str:
        """Keycloak is at 127.0.0.1, so the browser treats the two as different sites."""
        return f"https://localhost:{self.proxy_port}"

    def block(self, text: str) -> str:
        """Return the recipe's code block that contains `text`, adapted to this machine."""
        [found] = [block.text for block in blocks(_RECIPE) if text in block.text]
        for example, actual in {
            "https://login.hospital.example": self.keycloak.url,
            "https://console.hospital.example": self.url,
            "console.hospital.example": "localhost",
            '":443"': f'"127.0.0.1:{self.proxy_port}"',
            ":9021": f":{self.console_port}",
            "/etc/oauth2-proxy/console": str(self.keycloak.certificates.server.with_suffix("")),
            "/etc/ottla": str(self.directory),
            "/var/log/ottla": str(self.directory),
            'lifespan": "300"': f'lifespan": "{_TOKEN_LIFESPAN_S}"',
            'cookie_refresh = "1m"': 'cookie_refresh = "10s"',
        }.items():
            found = found.replace(example, actual)
        return found

    def user_id(self, name: str) -> str:
        return str(self.keycloak.admin("GET", f"/hospital/users?username={name}&exact=true")[0]["id"])

    def audit(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in (self.directory / "console-audit.log").read_text().splitlines()]


@pytest.fixture(scope="module")
def hospital(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hospital]:
    """Step 1, and the download of the keys."""
    directory = tmp_path_factory.mktemp("hospital")
    with running_keycloak(tmp_path_factory.mktemp("keycloak")) as keycloak:
        hospital = Hospital(keycloak, directory, *free_ports(2))
        keycloak.admin("POST", "", {"realm": "hospital", "enabled": True})
        keycloak.admin("POST", "/hospital/clients", json.loads(hospital.block('"clientId"')))
        keycloak.admin("POST", "/hospital/groups", {"name": "kafka-users"})
        for name in ("ana", "admin", "leaver"):
            keycloak.add_user("hospital", name, ["/kafka-users"])
        keycloak.add_user("hospital", "outsider", [])

        authority = shutil.copy(keycloak.certificates.authority, directory / "authority.pem")
        download = hospital.block("curl").replace("curl", f"curl --cacert {authority}")
        subprocess.run(["sh", "-c", download], check=True)
        yield hospital


@contextmanager
def deployed(hospital: Hospital, *broker_changes: str) -> Iterator[None]:
    """Steps 2 to 5. The cluster has two topics and the super user `admin`. `ana` may read `vitals`."""
    with running_broker(hospital, broker_changes) as (open_address, clients_address):
        with Admin(bootstrap_servers=open_address) as admin:
            admin.set_password("console", "change-me")
            for topic in ("vitals", "salaries"):
                admin.create_topic(topic, 1)

        grant = shlex.split(hospital.block("USER_ID").replace("USER_ID", hospital.user_id("ana")))
        grant = grant[: grant.index("--command-config")]
        subprocess.run([*grant, "--bootstrap-server", open_address], cwd=ROOT, check=True)

        keys = parse_properties(hospital.block("sso.token.header").encode())
        with console("", keys | {"kafka.bootstrap.servers": clients_address}), running_proxy(hospital):
            yield


@contextmanager
def running_broker(hospital: Hospital, changes: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the addresses of an open listener for the test, and of the recipe's listener for clients."""
    plain, controller, clients = (f"127.0.0.1:{port}" for port in free_ports(3))
    listeners = f"PLAINTEXT://{plain},CONTROLLER://{controller},CLIENTS://{clients}"
    overrides = [
        f"listeners={listeners}",
        f"advertised.listeners={listeners}",
        f"controller.quorum.bootstrap.servers={controller}",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL",
        "ssl.keystore.type=PEM",
        f"ssl.keystore.location={hospital.keycloak.certificates.server}",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;User:admin",
        *hospital.block("sasl.enabled.mechanisms").splitlines(),
        *changes,
    ]
    name, _, value = hospital.block("KAFKA_OPTS").strip().removeprefix("export ").partition("=")

    directory = Path(mkdtemp(dir=hospital.directory))
    with ottla_node(directory, overrides=overrides, environment={name: value}):
        yield plain, clients


@contextmanager
def running_proxy(hospital: Hospital) -> Iterator[None]:
    private_ca = f'provider_ca_files = ["{hospital.keycloak.certificates.authority}"]\n'
    (hospital.directory / "oauth2-proxy.cfg").write_text(hospital.block("oidc_issuer_url") + private_ca)
    [client] = hospital.keycloak.admin("GET", "/hospital/clients?clientId=ottla-console")
    script = hospital.block("oauth2-proxy --config").replace("=CLIENT_SECRET", f"={client['secret']}")

    log = hospital.directory / "proxy.log"
    with (
        log.open("w") as output,
        subprocess.Popen(
            ["sh", "-c", script], cwd=hospital.directory, stdout=output, stderr=output, process_group=0
        ) as process,
    ):
        try:
            wait_for_output(process, log, "Cookie settings")
            wait_until(lambda: is_listening(hospital.proxy_port))
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def log_in(page: Page, url: str, name: str) -> None:
    page.goto(url)
    page.locator("#username").fill(name)
    page.locator("#password").fill(PASSWORD)
    page.locator("#kc-login").click()


def expect_topics(page: Page, names: list[str]) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text("Topics")
    expect(page.get_by_role("link", name=re.compile("^(salaries|vitals)$"))).to_have_text(names)


def test_a_user_stays_logged_in_past_token_expiry_and_can_log_out(hospital: Hospital, page: Page) -> None:
    with deployed(hospital):
        log_in(page, f"{hospital.url}/topics", "ana")
        expect_topics(page, ["vitals"])
        page.goto(f"{hospital.url}/topics/vitals/messages#q=patient-4711")
        page.goto(hospital.url)

        # A chart gains a point at most every 4 s, so this many points span more than one token's lifespan.
        points_min = _TOKEN_LIFESPAN_S // 4 + 3
        line = page.locator(".chart polyline").first
        expect(line).to_have_attribute("points", re.compile(rf"(\S+ ){{{points_min}}}"), timeout=300_000)
        expect(page.locator("#staleness")).to_have_text("")
        page.goto(f"{hospital.url}/topics")
        expect_topics(page, ["vitals"])

        page.get_by_role("button", name="Log out").click()
        expect(page.locator("#kc-login")).to_be_visible()
        page.goto(hospital.url)
        expect(page.locator("#kc-login")).to_be_visible()

    entry = {"action": "logout", "user": "ana", "sub": hospital.user_id("ana")}
    assert hospital.audit()[-1].items() >= entry.items()
    assert "patient-4711" not in (hospital.directory / "proxy.log").read_text()


def test_a_copied_search_link_works_after_the_login_at_keycloak(
    hospital: Hospital, page: Page, browser: Browser
) -> None:
    with deployed(hospital), new_page(browser) as colleague:
        page.context.grant_permissions(["clipboard-read", "clipboard-write"])
        log_in(page, f"{hospital.url}/search", "ana")
        page.get_by_role("searchbox").press_sequentially("Quixote\n")
        page.get_by_role("button", name="Copy link").click()
        expect(page.get_by_role("button", name="Copied")).to_be_visible()

        requested: list[str] = []
        colleague.on("request", lambda request: requested.append(request.url))
        log_in(colleague, page.evaluate("navigator.clipboard.readText()"), "ana")
        expect(colleague.get_by_role("searchbox")).to_have_value("Quixote")
        expect(colleague.get_by_text("Searched to the end.")).to_be_visible()
        assert not [url for url in (*requested, colleague.url) if "Quixote" in url]


def test_a_forged_token_grants_no_access(hospital: Hospital, page: Page) -> None:
    keys = json.loads((hospital.directory / "keycloak-keys.json").read_text())["keys"]
    key_id = next(key["kid"] for key in keys if key["use"] == "sig")
    now_s = int(time.time())
    issuer = f"{hospital.keycloak.url}/realms/hospital"
    claims = {"iss": issuer, "aud": "kafka", "sub": "admin", "iat": now_s, "exp": now_s + 3600}
    wrong_key = hospital.keycloak.certificates.client.with_suffix(".key").read_text()
    token = jwt.encode(claims, wrong_key, "RS256", {"kid": key_id})
    page.set_extra_http_headers({"X-Forwarded-Access-Token": token, "X-Forwarded-User": "admin"})

    with deployed(hospital):
        page.goto(f"http://127.0.0.1:{hospital.console_port}/topics")
        expect(page.locator("#error")).to_contain_text("The brokers rejected your access token")
        check_page(page, "token-rejected")

        log_in(page, f"{hospital.url}/topics", "ana")
        expect_topics(page, ["vitals"])


@pytest.mark.parametrize(
    ("changes", "topics"),
    [([], []), (["sasl.oauthbearer.sub.claim.name=preferred_username"], ["salaries", "vitals"])],
    ids=["recipe", "names"],
)
def test_a_keycloak_user_called_admin_is_a_super_user_only_if_brokers_identify_users_by_name(
    hospital: Hospital, page: Page, changes: list[str], topics: list[str]
) -> None:
    with deployed(hospital, *changes):
        log_in(page, f"{hospital.url}/topics", "admin")
        expect(page.locator(".who span")).to_have_text("admin")
        expect_topics(page, topics)
        expect(page.get_by_text(f"User:{hospital.user_id('admin')}")).to_have_count(0 if topics else 1)


def test_only_enabled_group_members_can_log_in(hospital: Hospital, browser: Browser) -> None:
    with deployed(hospital):
        with new_page(browser) as page:
            log_in(page, hospital.url, "outsider")
            expect(page).to_have_title(re.compile("403"))

        with new_page(browser) as page:
            log_in(page, hospital.url, "leaver")
            expect(page.locator(".who span")).to_have_text("leaver")
            hospital.keycloak.admin(
                "PUT", f"/hospital/users/{hospital.user_id('leaver')}", {"enabled": False}
            )
            expect(page.locator("#kc-login")).to_be_visible(timeout=(_TOKEN_LIFESPAN_S + 60) * 1000)
