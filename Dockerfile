# A replacement for the image apache/kafka, with the same paths, variables, log lines and exit codes.
ARG BASE=python:3.13-slim
FROM ${BASE} AS base

# For networks whose proxy replaces TLS certificates: see deploy/docker/certificates/README.md.
COPY deploy/docker/certificates /usr/local/share/ca-certificates/
COPY requirements/image.txt requirements/image-build.txt /opt/kafka/requirements/
RUN update-ca-certificates \
 && PIP_CERT=/etc/ssl/certs/ca-certificates.crt pip install --no-cache-dir --break-system-packages --require-hashes -r /opt/kafka/requirements/image.txt

# The compiler stays in this stage. The image gets only the compiled modules.
FROM base AS compiler
RUN { command -v gcc || { apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev; }; } \
 && PIP_CERT=/etc/ssl/certs/ca-certificates.crt pip install --no-cache-dir --break-system-packages --require-hashes -r /opt/kafka/requirements/image-build.txt
COPY src /opt/kafka/src
COPY tools/compile.py /opt/kafka/tools/
RUN cd /opt/kafka && PYTHONPATH=src python3 -m tools.compile build/compiled

FROM base
# Many health checks of compose files run `nc -z`.
RUN apt-get update && apt-get install -y --no-install-recommends netcat-openbsd && rm -rf /var/lib/apt/lists/*
# The official image has no bytecode for the standard library, and the container's user can't write any.
# Some of Python's own tests are invalid on purpose, and pip has already compiled site-packages.
RUN python3 -m compileall -q -x '/(tests?|site-packages)/' "$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
COPY --from=compiler /opt/kafka/build/compiled /opt/kafka/build/compiled
COPY LICENSE NOTICE pyproject.toml /opt/kafka/
COPY bin /opt/kafka/bin
COPY src /opt/kafka/src
COPY deploy/docker/run deploy/docker/bash-config deploy/docker/server.properties /etc/kafka/docker/
COPY deploy/docker/production /etc/kafka/production
COPY deploy/docker/confluent deploy/docker/bash-config /etc/confluent/docker/

# The checkout's file modes depend on its umask and its system, so they are replaced.
# Kafka's tools are in /usr/bin without the suffix .sh, as in Confluent's image, and with it, as on Bitnami's PATH.
# A compose file's `command` may call another image's start script.
# Any user id may write the data, also on a new volume at another image's path, and Connect's /files.
# With a read-only root, Python falls back to /usr/tmp.
RUN chmod -R a=rX,u+w /opt/kafka /etc/kafka /etc/confluent /usr/local/share/ca-certificates \
 && grep -rl '^#!/' /opt/kafka/bin /etc/kafka /etc/confluent | xargs chmod a+x \
 && python3 -m compileall -q /opt/kafka/src \
 && ln -s /opt/kafka/bin/* /etc/kafka/production/ottla-admin /usr/bin/ \
 && for tool in /opt/kafka/bin/*.sh; do ln -s "$tool" "/usr/bin/$(basename "$tool" .sh)"; done \
 && mkdir -p /opt/bitnami/kafka /opt/bitnami/scripts/kafka \
 && for script in /etc/confluent/docker/run /opt/bitnami/scripts/kafka/run.sh /usr/bin/start-kafka.sh; do ln -s /etc/kafka/docker/run "$script"; done \
 && ln -s /opt/kafka/bin /opt/bitnami/kafka/bin \
 && useradd --create-home --uid 1000 --shell /bin/bash appuser \
 && mkdir -p /opt/kafka/config /opt/kafka/logs /var/lib/kafka/data /etc/kafka/secrets /mnt/shared/config /files \
 && chown -R appuser:appuser /opt/kafka/config /opt/kafka/logs /mnt/shared/config \
 && chown -R appuser:root /var/lib/kafka /etc/kafka /etc/confluent \
 && chmod -R ug+w /var/lib/kafka /etc/kafka /etc/confluent \
 && chmod 1777 /var/lib/kafka /var/lib/kafka/data /files \
 && mkdir -m 1777 /bitnami /bitnami/kafka /bitnami/kafka/data /kafka /tmp/kafka-logs /tmp/kraft-combined-logs \
 && ln -s /dev/shm /usr/tmp

ENV OTTLA_CONTAINER=ottla
# A number, because Kubernetes can't verify runAsNonRoot for a name.
USER 1000
EXPOSE 9092
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s CMD ["ottla", "health"]
CMD ["/etc/kafka/docker/run"]
