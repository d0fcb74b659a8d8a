"""Opens the ports of a local node's console and schema registry."""

from typing import TYPE_CHECKING

from ottla.cli.local_node.arguments import (
    StartArguments,
)

if TYPE_CHECKING:
    pass


def open_services(start_arguments: StartArguments, brokers: list[str], directory: str) -> str:
    """Open the console and schema registry ports, and return the lines that show their URLs."""
    uses_defaults = (
        start_arguments.port == 9092
        and start_arguments.properties_file is None
        and not start_arguments.environment
    )
    registry_port = (
        8081 * uses_defaults if start_arguments.registry_port is None else start_arguments.registry_port
    )
    console_port = (
        9021 * uses_defaults if start_arguments.console_port is None else start_arguments.console_port
    )
    if not brokers or not (registry_port or console_port or start_arguments.secure):
        return ""

    from ottla.cli.local_node.on_demand import serve_on_demand

    shared = [f"--bootstrap-server={','.join(brokers)}"]
    if start_arguments.secure:
        from ottla.server.node.first_start.secure_start import CLIENT_FILE, KEYS_FILE

        shared += [f"--command-config={directory}/{CLIENT_FILE}"]
        shared += [f"--override=ssl.keystore.location={directory}/{KEYS_FILE}"]

    def serve(command: str, port: int, *more: str) -> str:
        url = f"{'https' if start_arguments.secure else 'http'}://localhost:{port}"
        arguments = [*shared, f"--override=listeners={url}", *more]
        return url if port and serve_on_demand(command, port, arguments) else ""

    registry = serve("registry", registry_port)
    if start_arguments.secure:
        _update_client_file(directory, brokers[0], registry)

    options = [f"--registry={registry or 'none'}", f"--override=audit.file={directory}/console-audit.log"]
    if not start_arguments.secure:  # otherwise, the user can name a worker in the client file
        options.append(f"--connect={'http://localhost:8083' if uses_defaults else 'none'}")
    console = serve("console", console_port, *options)
    return "".join(f"  {name}  {url}\n" for name, url in (("console", console), ("schemas", registry)) if url)


def _update_client_file(directory: str, bootstrap: str, registry_url: str) -> None:
    """Record the node's addresses in the client file, or log a warning if it isn't writable."""
    import logging

    from ottla.server.node.first_start.client_file import update_client_file
    from ottla.server.node.first_start.secure_start import CLIENT_FILE

    path = f"{directory}/{CLIENT_FILE}"
    try:
        update_client_file(path, bootstrap=bootstrap, registry_url=registry_url or "none")
    except OSError as error:
        logging.getLogger("kafka.server.KafkaRaftServer").warning(
            "Can't update the addresses in %s: %s.", path, error.strerror
        )
