"""A distributed worker's connector configurations, target states, and source and sink offsets."""

from collections.abc import Iterator

from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of
from tests.system.upgrade.site import Site


def store_and_check(site: Site) -> Iterator[None]:
    exported, imported = site.directory / "exported.txt", site.directory / "imported.txt"
    exported.write_text("first\nsecond\n")
    worker = start_worker(site, "lab")
    worker.put("source", "FileStreamSource", file=exported, topic="lab-lines")
    worker.put("sink", "FileStreamSink", file=imported, topics="lab-lines")
    worker.put("stopped", "FileStreamSink", file=site.directory / "unused.txt", topics="unused")
    worker.expect(lambda: worker.request("PUT", "/connectors/stopped/stop")[0], equals=204)

    # These connectors deliver at least once, so a crash may repeat any record whose offset isn't stored.
    worker.expect(lambda: offsets_of(worker, "source", "position"), equals=[len("first\nsecond\n")])
    worker.expect(lambda: offsets_of(worker, "sink", "kafka_offset"), equals=[2])
    configs = _configs(worker)

    yield

    with exported.open("a") as file:
        file.write("third\n")
    worker = start_worker(site, "lab")
    worker.expect(lambda: "third" in lines_of(imported))
    assert lines_of(imported) == site.values("lab-lines") == ["first", "second", "third"]
    assert _configs(worker) == configs
    worker.expect(lambda: _state(worker, "stopped"), equals="STOPPED")
    assert worker.stop() == 0


def start_worker(site: Site, group: str) -> WorkerProcess:
    properties = distributed(group, replicas=len(site.cluster.nodes)) | {
        "scheduled.rebalance.max.delay.ms": "0"
    }
    worker = WorkerProcess(site.directory, site.bootstrap, properties).launch()
    site.adopt(worker.process)
    worker.expect(lambda: worker.request("GET", "/health")[0], equals=200)
    return worker


def offsets_of(worker: WorkerProcess, name: str, field: str) -> list[object]:
    status, body = worker.request("GET", f"/connectors/{name}/offsets")
    offsets = [entry["offset"] for entry in body["offsets"]] if status == 200 else []
    return [offset[field] for offset in offsets if field in offset]  # a CSV source also stores its headers


def _configs(worker: WorkerProcess) -> dict[str, object]:
    _, connectors = worker.request("GET", "/connectors?expand=info")
    return {name: connector["info"]["config"] for name, connector in connectors.items()}


def _state(worker: WorkerProcess, name: str) -> object:
    return worker.request("GET", f"/connectors/{name}/status")[1]["connector"]["state"]
