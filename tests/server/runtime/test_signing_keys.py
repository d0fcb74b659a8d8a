"""Tests for loading an identity provider's public keys."""

import asyncio
from pathlib import Path

import pytest

from ottla.net.provider_endpoint import ProviderEndpoint
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.signing_keys import SigningKeys
from tests.support.identity_provider import KEY_ID, IdentityProvider
from tests.support.waiting import wait_until_async


def fail(error: BaseException) -> None:
    raise error


def test_a_new_key_is_fetched_when_a_token_needs_it(tmp_path: Path) -> None:
    async def story() -> None:
        file, tasks = tmp_path / "keys.json", Tasks(fail)
        before, after = IdentityProvider(), IdentityProvider()
        before.properties(file)
        keys = SigningKeys(ProviderEndpoint(file.as_uri()), 3_600_000, Clock(), tasks)
        await keys.start()
        assert keys.find(KEY_ID) == before.public_key
        after.properties(file, key_id="second")
        assert keys.find("second") is None
        await wait_until_async(lambda: keys.find("second") is not None, timeout_s=60)
        assert keys.find("second") == after.public_key
        await tasks.cancel()

    asyncio.run(story())


def test_bogus_key_ids_trigger_at_most_one_request_per_minute(tmp_path: Path) -> None:
    async def story() -> None:
        file, tasks = tmp_path / "keys.json", Tasks(fail)
        IdentityProvider().properties(file)
        keys = SigningKeys(ProviderEndpoint(file.as_uri()), 3_600_000, Clock(), tasks)
        await keys.start()
        second = IdentityProvider()
        second.properties(file)
        async with asyncio.timeout(10):
            while keys.find(KEY_ID) != second.public_key:
                assert keys.find("invented") is None
                await asyncio.sleep(0.001)
        IdentityProvider().properties(file)
        for number in range(100):
            assert keys.find(str(number)) is None
            await asyncio.to_thread(int)  # any request would be ahead of this in the queue of threads
        assert keys.find(KEY_ID) == second.public_key
        await tasks.cancel()

    asyncio.run(story())


def test_keys_are_refreshed_periodically(tmp_path: Path) -> None:
    async def story() -> None:
        file, tasks = tmp_path / "keys.json", Tasks(fail)
        IdentityProvider().properties(file)
        keys = SigningKeys(ProviderEndpoint(file.as_uri()), 10, Clock(), tasks)
        await keys.start()
        after = IdentityProvider()
        after.properties(file)
        await wait_until_async(lambda: keys.find(KEY_ID), equals=after.public_key, timeout_s=60)
        await tasks.cancel()

    asyncio.run(story())


@pytest.mark.parametrize(
    "content", ["{}", "[]", "null", '{"keys": [1]}', pytest.param("[" * 10**5, id="deep")]
)
def test_a_file_without_keys_is_rejected(content: str, tmp_path: Path) -> None:
    async def story() -> None:
        file = tmp_path / "keys.json"
        file.write_text(content)
        with pytest.raises(ValueError, match="has no usable keys"):
            await SigningKeys(ProviderEndpoint(file.as_uri()), 10, Clock(), Tasks(fail)).start()

    asyncio.run(story())


def test_an_encryption_key_is_not_used_to_verify_tokens(tmp_path: Path) -> None:
    async def story() -> None:
        file, tasks = tmp_path / "keys.json", Tasks(fail)
        IdentityProvider().properties(file)
        file.write_text(file.read_text().replace('"sig"', '"enc"'))
        keys = SigningKeys(ProviderEndpoint(file.as_uri()), 3_600_000, Clock(), tasks)
        await keys.start()
        await tasks.cancel()
        assert keys.find(KEY_ID) is None

    asyncio.run(story())


def test_a_non_http_response_counts_as_a_connection_failure() -> None:
    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"nonsense\r\n")
        writer.close()

    async def story() -> None:
        async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
            endpoint = ProviderEndpoint(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
            with pytest.raises(OSError, match="BadStatusLine"):
                await SigningKeys(endpoint, 10, Clock(), Tasks(fail)).start()

    asyncio.run(story())


def test_a_key_file_may_have_a_byte_order_mark_but_must_be_utf_8(tmp_path: Path) -> None:
    async def story() -> None:
        file, tasks = tmp_path / "keys.json", Tasks(fail)
        provider = IdentityProvider()
        provider.properties(file)
        text = file.read_text()
        keys = SigningKeys(ProviderEndpoint(file.as_uri()), 3_600_000, Clock(), tasks)

        file.write_text(text, encoding="utf-16")
        with pytest.raises(ValueError, match="Save it as UTF-8"):
            await keys.start()

        file.write_text(text, encoding="utf-8-sig")
        await keys.start()
        assert keys.find(KEY_ID) == provider.public_key
        await tasks.cancel()

    asyncio.run(story())
