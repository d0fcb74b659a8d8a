"""The folder source's offsets, for a half-read file and for a file that is waiting for `finished.path`."""

from collections.abc import Iterator

from tests.system.upgrade.site import Site
from tests.system.upgrade.stored.connectors import offsets_of, start_worker

_READ = "bed,glucose\n1,90\n"
_AT_ONCE = {"last.line.wait.ms": "0"}


def store_and_check(site: Site) -> Iterator[None]:
    folders = {name: site.directory / name for name in ("exports", "queue")}
    finished = folders["queue"] / "finished"
    finished.mkdir(parents=True)
    folders["exports"].mkdir()

    worker = start_worker(site, "files")
    for name, folder in folders.items():
        (folder / "glucose.csv").write_text(_READ + "2,12")  # the upload has stalled
        moves = {"finished_path": finished} if name == "queue" else {}
        settings = {"folder": folder, "topic": f"files-{name}", "last_line_wait_ms": 3_600_000, **moves}
        worker.put(name, "FolderSource", format="csv", **settings)
    worker.expect(lambda: offsets_of(worker, "exports", "position"), equals=[len(_READ)])
    queued = len(_READ) if site.release.version == "0.1.0" else 0  # later releases wait for the whole file
    worker.expect(lambda: offsets_of(worker, "queue", "position"), equals=[queued])

    yield

    for folder in folders.values():
        with (folder / "glucose.csv").open("a") as file:
            file.write("5\n")
    worker = start_worker(site, "files")
    worker.expect(lambda: worker.request("PATCH", "/connectors/queue/config", _AT_ONCE)[0], equals=200)
    worker.expect(lambda: len(list(finished.iterdir())), equals=1)
    for name in folders:
        worker.expect(lambda name=name: offsets_of(worker, name, "position"), equals=[len(_READ + "2,125\n")])
        first, second = site.values(f"files-{name}")
        assert "90" in first
        assert "125" in second
    assert worker.stop() == 0
