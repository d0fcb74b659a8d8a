"""The control panel. It is served by the demo process itself, so that it survives "kill everything"."""

import asyncio
from dataclasses import asdict
from pathlib import Path
from typing import Any

from fastapi import FastAPI, HTTPException, Request
from fastapi.middleware.trustedhost import TrustedHostMiddleware
from fastapi.responses import FileResponse, PlainTextResponse
from fastapi.staticfiles import StaticFiles

from hospital.demo.check import Check
from hospital.demo.deployment import Deployment, StartFailed
from hospital.demo.faults import FAULTS, Busy, Impossible, check_together, describe
from ottla.client import KafkaError


def panel(hospital: Deployment, check: Check, running: dict[str, asyncio.Task[None]]) -> FastAPI:
    """Create the panel's web application, which tracks the faults in progress in `running`."""
    app = FastAPI()
    errors = dict[str, Exception]()
    app.add_middleware(TrustedHostMiddleware, allowed_hosts=["localhost", "127.0.0.1"])

    async def cause(name: str) -> None:
        try:
            check_together(running)
            await FAULTS[name](hospital)
        except (Impossible, StartFailed, KafkaError, OSError) as error:
            errors[name] = error
        finally:
            del running[name]

    @app.exception_handler(HTTPException)
    async def refuse(_: Request, error: HTTPException) -> PlainTextResponse:
        return PlainTextResponse(error.detail, error.status_code)

    @app.get("/language.js")
    async def translator() -> FileResponse:
        return FileResponse(Path(__file__).parents[1] / "services/board/page/language.js")

    @app.get("/state")
    async def state() -> dict[str, Any]:
        current = {name: error for name, error in errors.items() if running or not isinstance(error, Busy)}
        faults = {
            name: {
                "title": describe(name)[0],
                "text": str(current.get(name, describe(name)[1])),
                "is_running": name in running,
            }
            for name in FAULTS
        }

        up = hospital.processes.running
        pids = {name: up[name].pid if name in up else None for name in hospital.processes.programs}
        return {"check": asdict(check.verdict), "faults": faults, "processes": pids}

    @app.post("/faults/{name}")
    async def press(name: str, request: Request) -> str:
        if request.headers.get("Origin") not in (None, f"http://{request.headers['Host']}"):
            raise HTTPException(403, "Other sites may not break the hospital.")
        if name not in FAULTS or name in running:
            raise HTTPException(409, "That is unknown, or still under way.")

        errors.pop(name, None)
        running[name] = asyncio.create_task(cause(name))

        await asyncio.wait([running[name]], timeout=0.1)
        if name in errors:
            raise HTTPException(409, str(errors[name]))
        return describe(name)[1]

    app.mount("/", StaticFiles(directory=Path(__file__).parent / "page", html=True))
    return app
