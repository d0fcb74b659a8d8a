"""The commands that run the hospital, inject faults, and print the result of the check."""

import argparse
import asyncio
import json
import sys
from pathlib import Path

from hospital.calls import call
from hospital.demo.deployment import Deployment, StartFailed
from hospital.demo.faults import FAULTS, describe
from hospital.demo.ports import Ports


def run_command() -> None:
    options = _parser().parse_args()
    ports = Ports(options.port)
    if not all(0 < port < 2**16 for port in ports.values()):
        sys.exit(f"--port must be from 1 to {2**16 - len(ports)}.")

    try:
        if options.command == "run":
            from hospital.demo.run import run  # FastAPI takes a while to import

            kafka = {"is_secure": options.secure, "other_cluster": options.bootstrap_server}
            asyncio.run(run(Deployment(options.dir.absolute(), ports, **kafka, seed=options.seed)))
        elif not ports.is_open("panel"):
            sys.exit(f"No hospital runs at port {options.port}. Start it in another terminal.")
        elif options.command == "check":
            verdict = asyncio.run(call("GET", f"{ports.url('panel')}/state"))["check"]
            print(
                json.dumps(verdict)
                if options.json
                else "{admissions} admissions, {beds} beds, {bills} bills. {text}".format(**verdict)
            )
            sys.exit(verdict["state"] in ("late", "wrong"))
        else:
            print(asyncio.run(call("POST", f"{ports.url('panel')}/faults/{options.command}")))
    except (StartFailed, OSError) as error:
        sys.exit(str(error))


def _parser() -> argparse.ArgumentParser:
    commands = {"run": "Start all programs (the default)", "check": "Show the running check"}
    commands |= {name: describe(name)[0] for name in FAULTS}

    parser = argparse.ArgumentParser(
        prog="hospital",
        description="commands:\n" + "".join(f"  {name:20}  {text}\n" for name, text in commands.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )

    parser.add_argument("command", nargs="?", default="run", choices=commands, metavar="COMMAND")
    parser.add_argument(
        "--dir", type=Path, default=Path("hospital-data"), help="for data and logs (hospital-data)"
    )
    parser.add_argument("--port", type=int, default=8400, help="the first of 24 ports (8400)")
    parser.add_argument("--seed", type=int, default=1, help="invents other patients")
    parser.add_argument("--json", action="store_true", help="print the check for programs")

    kafka = parser.add_mutually_exclusive_group()
    kafka.add_argument("--secure", action="store_true", help="use TLS, and a user for each service")
    kafka.add_argument(
        "--bootstrap-server", metavar="LIST", help="use this cluster, such as one of Apache Kafka"
    )
    return parser
