"""The console behind a proxy that forwards access tokens. The tests send the proxy's headers themselves."""

import asyncio
import re
import time
from collections.abc import Iterator
from contextlib import aclosing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from ottla.client.blocking import Admin
from ottla.config.config_exception import ConfigException
from ottla.console.config import ConsoleConfig
from ottla.console.watching.watcher import Watcher, Watchers
from ottla.testing import Kafka
from ottla.web.cluster_authenticator import ClusterAuthenticator
from ottla.web.users import Credentials, User
from tests.console.conftest import Audit
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.identity_provider import IdentityProvider, allowing

pytestmark = pytest.mark.integration

Guarded = tuple[Kafka, dict[str, str]]
_HEADER = "X-Forwarded-Access-Token"
_PROVIDER = IdentityProvider()
_NAVIGATION = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    """A broker that accepts tokens and passwords, and the settings of a console with single sign-on."""
    key_set = tmp_path_factory.mktemp("provider") / "keys.json"
    settings = {key.replace(".", "_"): text for key, text in _PROVIDER.properties(key_set).items()}
    sso = {"sso.token.header": _HEADER, "sasl.oauthbearer.sub.claim.name": "preferred_username"}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", allowing(key_set))
        with guarded_broker(**settings, sasl_enabled_mechanisms="SCRAM-SHA-512,OAUTHBEARER") as (kafka, keys):
            yield kafka, keys | sso


@pytest.fixture
def proxy(guarded: Guarded, tmp_path: Path) -> Iterator[Visitor]:
    with console("", guarded[1] | {"audit.file": str(tmp_path / "audit")}) as running:
        yield running


def forwarded(**claims: object) -> dict[str, str]:
    return {_HEADER: _PROVIDER.new_token(**claims)}  # type: ignore[arg-type]


def forged(**claims: object) -> dict[str, str]:
    return {_HEADER: IdentityProvider().new_token(**claims)}  # type: ignore[arg-type]


def advance_clock(monkeypatch: pytest.MonkeyPatch, seconds: int) -> None:
    monkeypatch.setattr("ottla.web.tokens.wall_ms", lambda: (time.time() + seconds) * 1000)


@pytest.mark.parametrize("path", ["/", "/topics", "/groups"])
def test_a_user_without_acls_is_told_so_and_sees_their_principal(proxy: Visitor, path: str) -> None:
    text = proxy.get(path, forwarded(sub="f:ldap:eva", preferred_username="eva")).text
    assert "you may lack other permissions" in text
    assert "an administrator needs your principal: User:f:ldap:eva" in text
    assert not re.search(r"No problems found|There are no \w+ yet", text)

    assert "principal" not in proxy.get(path, forwarded(sub="root")).text


def test_a_console_does_not_start_unless_the_brokers_verify_tokens(guarded: Guarded, tmp_path: Path) -> None:
    (passwords := tmp_path / "passwords").write_text("ana: secret")
    for keys in (
        {"sso.token.header": _HEADER},
        {"sso.token.header": _HEADER, "rest.behind.proxy": "true"},
        guarded[1] | {"rest.password.file": str(passwords)},
    ):
        with pytest.raises(ConfigException, match=r"sso\.token\.header"), console("localhost:1", keys):
            pass


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("sso.token.header", "X-Token: a"),
        ("sso.logout.url", "javascript:alert(1)"),
        ("sso.logout.url", "oauth2/sign_out"),
        ("sso.logout.url", ""),
    ],
)
def test_an_invalid_setting_is_rejected(key: str, value: str) -> None:
    with pytest.raises(ConfigException, match=key):
        ConsoleConfig.of({key: value})


def test_the_header_is_ignored_by_default(guarded: Guarded) -> None:
    with console("", guarded[1] | {"sso.token.header": ""}) as visitor:
        assert visitor.get("/topics", forwarded()).status == 401
        assert visitor.get("/topics", _NAVIGATION).status == 403


def test_the_token_can_arrive_in_the_authorization_header(guarded: Guarded) -> None:
    with console("", guarded[1] | {"sso.token.header": "Authorization"}) as visitor:
        for credentials in (Credentials(token=_PROVIDER.new_token()), Credentials("ana", "secret")):
            assert visitor.get("/topics", {"Authorization": credentials.authorization or ""}).status == 200


def test_people_with_the_same_name_have_their_own_permissions(proxy: Visitor, guarded: Guarded) -> None:
    topic = guarded[0].topic()
    assert topic in proxy.get("/topics", forwarded(sub="root", preferred_username="root")).text

    page = proxy.get("/topics", forwarded(sub="7f3a", preferred_username="root"))
    assert (page.status, topic in page.text) == (200, False)


def test_the_audit_trail_records_the_user_name_and_the_sub_claim(proxy: Visitor, audit: Audit) -> None:
    proxy.post("/topics", forwarded(sub="7f3a", preferred_username="bo"), name="denied")
    assert {(entry["user"], entry["sub"]) for entry in audit()} == {("bo", "7f3a")}


def test_a_user_name_header_is_never_trusted(proxy: Visitor, audit: Audit) -> None:
    names = dict.fromkeys(("X-Forwarded-User", "X-Forwarded-Preferred-Username", "X-Forwarded-Email"), "root")
    page = proxy.get("/topics", names)
    assert (page.status, "did not include an access token" in page.text) == (401, True)

    assert proxy.post("/topics", names | forwarded(), name="denied").status == 403
    assert audit()[-1]["user"] == "ana"


def test_the_login_form_is_disabled_but_prometheus_can_send_its_password(proxy: Visitor) -> None:
    assert 'type="password"' not in proxy.get("/").html
    assert proxy.post("/login", name="root", password="secret").status == 403
    assert not proxy.cookies

    password = {"Authorization": Credentials("root", "secret").authorization or ""}
    assert proxy.get("/metrics", password).status == 200


def test_a_rejected_token_is_explained_and_audited(proxy: Visitor, audit: Audit) -> None:
    for headers in (forged(sub="root"), forwarded(aud="account"), forwarded(iss="x"), {_HEADER: "root"}):
        page = proxy.get("/topics", headers)
        assert (page.status, "The brokers rejected your access token" in page.text) == (401, True)
        assert 'href="/oauth2/sign_out"' in page.html
    assert {(entry["action"], entry["user"], entry.get("sub")) for entry in audit()} == {
        ("login.refused", "ANONYMOUS", None)
    }


def test_an_expired_token_is_explained(proxy: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    headers = forwarded()
    advance_clock(monkeypatch, 601)
    page = proxy.get("/topics", headers)
    assert (page.status, "Your access token has expired" in page.text) == (401, True)


def test_other_sites_can_link_to_a_page_but_cannot_embed_it(proxy: Visitor) -> None:
    assert proxy.get("/topics", forwarded() | _NAVIGATION).status == 200

    for change in (
        {"Sec-Fetch-Dest": "iframe"},
        {"Sec-Fetch-Dest": "iframe", "Sec-Fetch-User": "?1"},
        {"Sec-Fetch-Dest": "object"},
        {"Sec-Fetch-Dest": "image", "Sec-Fetch-Mode": "no-cors"},
        {"Sec-Fetch-Dest": "empty", "Sec-Fetch-Mode": "cors", "Origin": "https://evil.example"},
    ):
        assert proxy.get("/topics", forwarded() | _NAVIGATION | change).status == 403


def test_other_sites_cannot_post(proxy: Visitor, guarded: Guarded) -> None:
    for change in ({}, {"Sec-Fetch-User": "?1"}, {"Origin": "https://evil.example"}):
        for path in ("/topics", "/logout"):
            headers = forwarded(sub="root") | _NAVIGATION | change
            assert proxy.post(path, headers, name="planted").status == 403
    with Admin(bootstrap_servers=guarded[0].bootstrap) as admin:
        assert "planted" not in [topic.name for topic in admin.list_topics()]


def test_a_page_on_the_same_host_with_another_scheme_cannot_post(proxy: Visitor) -> None:
    """Anyone on the network can forge the page at `http://HOST`, even if the proxy only serves HTTPS."""
    for site in ("cross-site", "same-site"):
        forged_page = {"Origin": proxy.url, "Sec-Fetch-Site": site}
        assert proxy.post("/logout", forwarded() | forged_page).status == 403

    own_page = {"Origin": proxy.url.replace("http:", "https:"), "Sec-Fetch-Site": "same-origin"}
    assert proxy.post("/logout", forwarded() | own_page).status == 303


def test_only_a_verified_logout_is_audited_and_stops_the_watcher(
    proxy: Visitor, audit: Audit, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.console.watching.watcher._USERS_MAX", 1)
    assert proxy.get("/topics", forwarded()).status == 200

    for headers in (forged(), {}):
        assert proxy.post("/logout", headers).headers["Location"] == "/oauth2/sign_out"
    assert proxy.get("/topics", forwarded(sub="root")).status == 503
    assert [entry["action"] for entry in audit()] == ["login.refused"]

    assert proxy.post("/logout", forwarded(jti="refreshed")).headers["Location"] == "/oauth2/sign_out"
    assert proxy.get("/topics", forwarded(sub="root")).status == 200
    assert audit()[-1].items() >= {"action": "logout", "user": "ana", "sub": "ana"}.items()


def test_a_person_can_log_out_while_the_brokers_are_down(
    guarded: Guarded, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.web.cluster_authenticator._TIMEOUT_MS", 100)
    keys = {"kafka.bootstrap.servers": "localhost:1", "sso.logout.url": "https://portal.example/out"}
    with console("", guarded[1] | keys) as visitor:
        assert visitor.post("/logout", forwarded()).headers["Location"] == "https://portal.example/out"


def test_the_registry_and_connect_receive_the_newest_token(guarded: Guarded) -> None:
    received: list[str] = []

    class Service(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            received.append(self.headers["Authorization"])
            self.send_error(404)

    guarded[0].produce(topic := guarded[0].topic(), b"\0\0\0\0\1 has a schema")
    with ThreadingHTTPServer(("127.0.0.1", 0), Service) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        urls = dict.fromkeys(("connect.url", "schema.registry.url"), f"http://127.0.0.1:{server.server_port}")
        with console("", guarded[1] | urls) as visitor:
            for headers in (forwarded(sub="root", jti="first"), forwarded(sub="root", jti="second")):
                for path in ("/connectors", "/schemas", f"/topics/{topic}/messages/0/0"):
                    received.clear()
                    visitor.get(path, headers)
                    assert set(received) == {f"Bearer {headers[_HEADER]}"}, path
        server.shutdown()


def watcher_of(watchers: Watchers, user: User, headers: dict[str, str]) -> Watcher:
    return watchers.of(user, Credentials(token=headers[_HEADER]), "ana")


async def verified_user(config: ConsoleConfig) -> User:
    return await ClusterAuthenticator(config.client_settings()).verify(
        Credentials(token=forwarded()[_HEADER])
    )


def test_each_user_has_one_watcher_which_uses_their_newest_token(guarded: Guarded) -> None:
    config = ConsoleConfig.of(guarded[1])

    async def visit() -> None:
        user = await verified_user(config)
        async with aclosing(Watchers(config)) as watchers:
            # The brokers reject the older token, which shows which of the two the watcher sends.
            older = forged(iat=int(time.time()) - 60)
            watcher = watcher_of(watchers, user, older)
            await watcher.refresh()
            assert watcher.latest is None

            assert watcher_of(watchers, user, forwarded()) is watcher
            assert watcher_of(watchers, user, older) is watcher
            await watcher.refresh()
            assert not watcher.error

            assert watcher_of(watchers, user, forwarded(sub="namesake")) is not watcher
            assert watcher_of(watchers, user, forwarded(iss="https://other.example")) is not watcher

    asyncio.run(visit())


def test_users_with_the_same_name_do_not_evict_each_other(guarded: Guarded) -> None:
    config = ConsoleConfig.of(guarded[1])

    async def visit() -> None:
        user = await verified_user(config)
        async with aclosing(Watchers(config)) as watchers:
            first, *_ = [watcher_of(watchers, user, forwarded(sub=str(number))) for number in range(7)]
            assert watcher_of(watchers, user, forwarded(sub="0")) is first

    asyncio.run(visit())


def test_polling_pauses_from_token_expiry_until_a_new_token_arrives(
    guarded: Guarded, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = ConsoleConfig.of(guarded[1])

    async def visit() -> None:
        user = await verified_user(config)
        async with aclosing(Watchers(config)) as watchers:
            watcher = watcher_of(watchers, user, forwarded())
            await watcher.refresh()
            last = watcher.latest

            advance_clock(monkeypatch, 601)
            await watcher.refresh()
            assert last is not None
            assert watcher.latest is last

            assert watcher_of(watchers, user, forwarded(exp=int(time.time()) + 1200)) is watcher
            await watcher.refresh()
            assert watcher.latest is not last

    asyncio.run(visit())
