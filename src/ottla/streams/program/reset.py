"""Deletes an application's state, so that it reprocesses all of its input."""

import sys
from dataclasses import replace

from ottla.client.admin import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.host.file_locks import delete_under_lock
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.streams.runtime.state_directory import existing_state_directories, locked_state_directory
from ottla.streams.settings import StreamsSettings
from ottla.streams.topics.upgrades import former_internal_topics
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.reset_advice import RESET_WARNING


async def reset(topology: Topology, settings: StreamsSettings, *, execute: bool) -> None:
    """Delete the group and its offsets, every version's internal topics, and the state directory.

    Without `execute`, only print what would be deleted. Raises ApiError, for example if the application is
    still running.
    """
    application_id = topology.application_id
    directories = existing_state_directories(settings, application_id)

    async with Admin(**settings.client_settings) as admin:
        committed = await cluster_of(admin).call(fetch_offsets(application_id, None))
        topics = topology.internal_topics() | former_internal_topics(topology, committed)
        existing = [listed.name for listed in await admin.list_topics() if listed.name in topics]
        resources = [f"group {group.id}" for group in await admin.list_groups() if group.id == application_id]
        resources += [f"topic {name}" for name in sorted(existing)]
        resources += [f"directory {directory}" for directory in directories]

        if execute:
            await _delete_group(admin, application_id)
            if existing:
                await admin.delete_topics(existing)
            for directory in directories:
                directory_settings = replace(settings, state_dir=str(directory.parent))
                delete_under_lock(directory, locked_state_directory(directory_settings, application_id))

    if not resources:
        sys.stdout.write(f"{application_id} has no stored state.\n")
        return

    sys.stdout.writelines(
        f"{'Deleted' if execute else 'Would delete'} {resource}\n" for resource in resources
    )
    if not execute:
        sys.stdout.write(f"{RESET_WARNING}\n")
        sys.stdout.write("Add --execute to delete them. Results in other topics are kept.\n")


async def _delete_group(admin: Admin, application_id: str) -> None:
    try:
        await admin.delete_group(application_id)
    except ApiError as error:
        if error.code is ErrorCode.NON_EMPTY_GROUP:
            text = (
                f"{application_id} is running. Stop all its processes first. A killed process counts as "
                "running until its session times out, after 45 seconds by default."
            )
            raise ApiError(error.code, text) from None
        if error.code is not ErrorCode.GROUP_ID_NOT_FOUND:
            raise
