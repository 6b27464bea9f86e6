#!/bin/sh
# Makes a stand-in for the base image of docker/Dockerfile from Debian's packages and conda-forge's Python.
# usage: sh tests/image/base.sh [MIRROR]
set -eu
cd "$(dirname "$0")/../.."

base=$(sed -n 's/^FROM \([^ ]*\) AS node$/\1/p' docker/Dockerfile)
name=localhost/${NAME:-$base}
version=${base#python:}
command -v micromamba >/dev/null || { echo "micromamba is needed, to install Python ${version%%-*}" >&2; exit 1; }
for program in buildah debootstrap; do
    command -v "$program" >/dev/null || { echo "$program is needed: sudo apt install $program" >&2; exit 1; }
done
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
debootstrap --variant=minbase --include=ca-certificates,curl,passwd bookworm "$place/root" "$@"
micromamba create --yes --quiet --always-copy --prefix "$place/python" --relocate-prefix /usr/local \
    --override-channels --channel conda-forge "python=${version%%-*}" pip
rm -rf "$place/root/usr/local"
mv "$place/python" "$place/root/usr/local"
tar -C "$place/root" -c . > "$place/root.tar"
container=$(buildah from scratch)
buildah add --quiet "$container" "$place/root.tar" /
buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --cmd python3 "$container"
buildah commit --quiet --rm "$container" "$name"
echo "made $name"
