# Build from the top of the repository: docker build -f docker/Dockerfile -t mys3d .
# It avoids what only newer builders know, such as COPY --chmod and HEALTHCHECK --start-interval. See docs/deploy/docker.md.
FROM python:3.14-slim-bookworm AS build
WORKDIR /build
RUN python -m venv /opt/mys3d
COPY docker/requirements.lock ./
RUN /opt/mys3d/bin/pip install --no-cache-dir --no-compile --require-hashes -r requirements.lock
COPY pyproject.toml README.md LICENSE ./
COPY mys3d ./mys3d
COPY docs ./docs
RUN /opt/mys3d/bin/pip install --no-cache-dir --no-compile --no-deps --no-build-isolation .
# Bytecode normally depends on the modification time of its source, which Buildah rounds when it commits an image.
RUN python -m compileall -q -f --invalidation-mode checked-hash /opt/mys3d/lib

FROM python:3.14-slim-bookworm AS node
# The base image has no bytecode for the standard library, and a node may not write it: each start and each command would
# compile what it imports.
RUN python -m compileall -q -x '/(site-packages|test|idlelib|tkinter|turtledemo)/' \
    "$(python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
# curl is for our health check, and for those of compose files.
RUN command -v curl >/dev/null \
    || { apt-get update && apt-get install -y --no-install-recommends curl && rm -rf /var/lib/apt/lists/*; }
# The links are where images of MinIO had its program: commands that make buckets first name it so.
RUN useradd --no-log-init --uid 10001 --user-group --no-create-home mys3d \
    && install -d -o mys3d -g mys3d -m 711 /data \
    && install -d -o mys3d -g mys3d -m 700 /tokens \
    && install -d -m 1777 /state \
    && install -d /opt/bin \
    && ln -s /usr/local/bin/minio /usr/bin/minio \
    && ln -s /usr/local/bin/minio /opt/bin/minio
COPY --from=build /opt/mys3d /opt/mys3d
COPY docker/entrypoint.sh /usr/local/bin/mys3d-entrypoint
COPY docker/ready /usr/local/bin/mys3d-ready
COPY docker/minio docker/mc /usr/local/bin/
RUN cd /usr/local/bin && chmod 755 mys3d-entrypoint mys3d-ready minio mc
# The node leaves root's account: for the owner of its directory, or for MYS3D_ACCOUNT where that is root. Secrets of the
# engine that are called access_key and secret_key are root's key, as in images of MinIO.
ENV PATH=/opt/mys3d/bin:$PATH \
    MYS3D_DEFAULT_DATA=/data \
    MYS3D_STATE=/state \
    MYS3D_ACCOUNT=10001 \
    MINIO_ACCESS_KEY_FILE=access_key \
    MINIO_SECRET_KEY_FILE=secret_key \
    PYTHONUNBUFFERED=1
WORKDIR /data
VOLUME /data
EXPOSE 9000 9001 9002
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s --retries=3 \
    CMD ["mys3d-ready"]
ENTRYPOINT ["mys3d-entrypoint"]
CMD ["start"]

# For tests, see docs/start/testing.md: docker build --target test -f docker/Dockerfile -t mys3d:test .
FROM node AS test
ENV MYS3D_TEMPORARY=1
HEALTHCHECK --interval=2s --timeout=5s --start-period=60s --retries=15 \
    CMD ["mys3d-ready"]

# Debian has MinIO's client since trixie. It needs only a C library, for which that of bookworm is new enough.
FROM python:3.14-slim-bookworm AS mc-package
WORKDIR /package
RUN grep -rl bookworm /etc/apt/sources.list* | xargs sed -i s/bookworm/trixie/g \
    && apt-get update && apt-get download minio-client && rm -rf /var/lib/apt/lists/* \
    && dpkg-deb --extract minio-client_*.deb . \
    && dpkg-deb --show --showformat 'mc is the unchanged program of the Debian package ${Package} ${Version}.\n\
Licence: GNU AGPL 3.0 or later, see the file copyright\n\
Source: https://snapshot.debian.org/package/${source:Package}/${source:Version}/\n\
Upstream: ${Homepage}\n\
Libraries, whose sources and licences are in the same archive: ${Built-Using}\n' \
        minio-client_*.deb > usr/share/doc/minio-client/SOURCE

# With MinIO's client, in place of both of MinIO's images: docker build --target mc -f docker/Dockerfile -t mys3d:mc .
FROM node AS mc
COPY --from=mc-package /package/usr/bin/minio-client /usr/libexec/mc
COPY --from=mc-package /package/usr/share/doc/minio-client /usr/share/doc/minio-client
COPY docker/with-mc/mc docker/with-mc/docker-entrypoint.sh /usr/bin/
RUN chmod 755 /usr/bin/mc /usr/bin/docker-entrypoint.sh \
    && ln -sf /usr/bin/mc /usr/local/bin/mc \
    && ln -s /usr/bin/mc /opt/bin/mc
# mc takes an unknown alias for a directory, which it must not create among the node's files.
WORKDIR /
# An init container runs no node, and would never be healthy. MinIO's images have no health check either.
HEALTHCHECK NONE
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["start"]

FROM node
