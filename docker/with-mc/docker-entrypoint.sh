#!/bin/sh
# The entry point of the image with MinIO's client, which replaces both minio/minio and minio/mc. Commands that start a
# node or a shell go to the entry point of the default image, and all others to mc. mys3d and mc both have commands such
# as `find` and `du`, so the other commands of mys3d need its name before them.
set -eu

# Prints the first argument that is neither an option nor the value of one of MinIO's global options.
first_command() {
    while [ $# -gt 0 ]; do
        case $1 in
            -C | --config-dir | -S | --certs-dir) [ $# -eq 1 ] || shift ;;
            -*) ;;
            *) printf '%s' "$1" && return ;;
        esac
        shift
    done
}

case ${1:-} in
    '' | minio | mys3d | start | join | sh | bash | */*) exec mys3d-entrypoint "$@" ;;
    mc) exec "$@" ;;
esac
if [ "$(first_command "$@")" = server ]; then
    exec mys3d-entrypoint minio "$@"
fi
exec mc "$@"
