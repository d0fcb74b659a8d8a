"""The `ottla` command line: Ottla's own commands, and its versions of Kafka's tools.

Start reading at `main.py`, which finds the requested command in `catalogue.py` and imports only that command,
to keep startup fast. Ottla's own commands are built with click, and live in `commands/`. Kafka's tools live
in `kafka/`, and use the helpers in `java/` to match the originals' options and output. The other packages
hold what several commands or tools need, by subject.
"""
