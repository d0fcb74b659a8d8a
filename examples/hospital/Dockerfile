# A single image for all of the hospital's programs. The `ottla` build context is defined in compose.yaml.
FROM python:3.13-slim

# Install curl for health checks, and extra CA certificates for networks whose proxy intercepts TLS.
COPY --from=ottla deploy/docker/certificates /usr/local/share/ca-certificates/
RUN apt-get update && apt-get install -y --no-install-recommends curl && rm -r /var/lib/apt/lists/* \
 && update-ca-certificates
ENV PIP_CERT=/etc/ssl/certs/ca-certificates.crt PIP_NO_CACHE_DIR=1 PYTHONUNBUFFERED=1

COPY --from=ottla . /src/ottla
RUN pip install "/src/ottla[server,streams,mqtt,postgres]"
COPY pyproject.toml /src/hospital/
COPY hospital /src/hospital/hospital
RUN pip install /src/hospital && useradd --create-home hospital

USER hospital
WORKDIR /home/hospital
