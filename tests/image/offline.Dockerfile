# The base image of docker/Dockerfile, with all that a build downloads, for engines that have no network.
ARG BASE
FROM $BASE
RUN command -v curl >/dev/null || { apt-get update && apt-get install -y --no-install-recommends curl; }
COPY requirements.lock /wheels/
# One dependency is published only as source, and needs setuptools.
RUN pip download --quiet --no-cache-dir --require-hashes -r /wheels/requirements.lock -d /wheels \
    && pip download --quiet --no-cache-dir setuptools wheel -d /wheels
ENV PIP_NO_INDEX=1 PIP_FIND_LINKS=/wheels
# A repository that has the one package of trixie. As in the real image, apt's sources name bookworm.
RUN grep -rl bookworm /etc/apt/sources.list* | xargs sed -i s/bookworm/trixie/g \
    && mkdir -p /debian/trixie /debian/bookworm && cd /debian/trixie && apt-get update && apt-get download minio-client \
    && apt-cache show --no-all-versions minio-client | sed "s|^Filename: .*|Filename: $(ls *.deb)|" > Packages \
    && touch /debian/bookworm/Packages \
    && rm -rf /var/lib/apt/lists/* /etc/apt/sources.list.d/* \
    && echo 'deb [trusted=yes] copy:/debian/bookworm ./' > /etc/apt/sources.list
