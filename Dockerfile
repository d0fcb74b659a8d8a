# A drop-in replacement for the apache/kafka image, with the same paths, variables, log lines and exit codes.
ARG BASE=python:3.13-slim
FROM ${BASE} AS base

# Support networks whose proxy intercepts TLS. See deploy/docker/certificates/README.md.
COPY deploy/docker/certificates /usr/local/share/ca-certificates/
RUN update-ca-certificates

# Compile in separate stages, so that the final image contains the compiled modules but not the compiler.
FROM base AS compiler
COPY requirements/image-build.txt /opt/kafka/requirements/
RUN { command -v gcc || { apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev; }; } \
 && PIP_CERT=/etc/ssl/certs/ca-certificates.crt pip install --no-cache-dir --break-system-packages --require-hashes -r /opt/kafka/requirements/image-build.txt
COPY src /opt/kafka/src
COPY tools/compile.py tools/compile_wide.py tools/progress.py /opt/kafka/tools/

# Nodes load the wide build, and all other processes load the standard one. See src/ottla/compiled.py.
FROM compiler AS standard
RUN cd /opt/kafka && PYTHONPATH=src python3 -m tools.compile build/compiled
FROM compiler AS wide
RUN cd /opt/kafka && PYTHONPATH=src python3 -m tools.compile_wide build/nodes

FROM base
COPY requirements/image.txt /opt/kafka/requirements/
RUN PIP_CERT=/etc/ssl/certs/ca-certificates.crt pip install --no-cache-dir --break-system-packages --require-hashes -r /opt/kafka/requirements/image.txt
# Many Compose files use `nc -z` in their health checks.
RUN apt-get update && apt-get install -y --no-install-recommends netcat-openbsd && rm -rf /var/lib/apt/lists/*
# Precompile the standard library, because the official image ships without bytecode and the container's user can't
# write any. Skip Python's own tests (some are deliberately invalid) and site-packages, which pip has already compiled.
RUN python3 -m compileall -q -x '/(tests?|site-packages)/' "$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
COPY --from=standard /opt/kafka/build/compiled /opt/kafka/build/compiled
COPY --from=wide /opt/kafka/build/nodes /opt/kafka/build/nodes
COPY LICENSE NOTICE pyproject.toml /opt/kafka/
COPY bin /opt/kafka/bin
COPY src /opt/kafka/src
COPY deploy/docker/run deploy/docker/bash-config deploy/docker/server.properties /etc/kafka/docker/
COPY deploy/docker/secure-cluster /etc/kafka/production
COPY deploy/docker/confluent deploy/docker/bash-config /etc/confluent/docker/

# Reset the file modes, because a checkout's modes depend on its umask and operating system.
# Link Kafka's tools into /usr/bin both without .sh (as in Confluent's image) and with it (as on Bitnami's PATH).
# Link other images' start scripts too, because a Compose file's `command` may call them.
# Let any user id write to Connect's /files and to the data directories, including new volumes at other images' paths.
# Provide /usr/tmp, which Python falls back to when the root file system is read-only.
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
# Use a numeric id, because Kubernetes can't verify runAsNonRoot for a user name.
USER 1000
EXPOSE 9092
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s CMD ["ottla", "health"]
CMD ["/etc/kafka/docker/run"]
