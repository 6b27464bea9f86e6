#!/bin/sh
# First word of the container: runs a shell, or a command of mys3d; joins when a token waits and this node is new or
# was removed from its cluster.
set -eu

case ${1:-} in
    '') set -- start ;;
    minio | mys3d)                                # docker run IMAGE minio server /data
        case "$*" in 'minio -v' | 'minio --version') exec "$@" ;; esac
        shift ;;
    sh | bash | */*) exec "$@" ;;
    -v | --version) exec minio "$@" ;;
    -*) case " $* " in *' server '*) ;; *) set -- server "$@" ;; esac ;;
esac

data=${MYS3D_DATA:-${MYS3D_DEFAULT_DATA:-/data}}
if [ "${1:-}" = start ] && [ -n "${MYS3D_TOKEN_FILE:-}" ]; then    # a node that joins never begins a cluster
    shift
    if [ -e "$data/removed" ] && [ -s "$MYS3D_TOKEN_FILE" ]; then    # a used token is refused, and changes nothing
        exec mys3d join --rejoin --token-file "$MYS3D_TOKEN_FILE" "$@"
    fi
    if [ -e "$data/identity" ]; then
        exec mys3d start --member "$@"
    fi
    exec mys3d join --token-file "$MYS3D_TOKEN_FILE" "$@"    # its content would stand in the arguments for all to read
fi
exec mys3d "$@"
