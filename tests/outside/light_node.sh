#!/bin/sh
# Stands in for `mys3d` where only the chart's decisions matter, and hundreds of real nodes would take too long.
# Its clusters are directories in /clusters. It never refuses to found one, and is ready without a majority.
set -eu

serve() {
    touch /state/node.json /tmp/ready
    trap 'exit 0' TERM
    sleep infinity &
    wait
}

become_member() {
    echo "$1" > /data/identity.new
    mv /data/identity.new /data/identity
    serve
}

case "$1 ${2:-}" in
    'kubernetes rollout') exec "$0.real" "$@" ;;
    'kubernetes zone') echo zone ;;
    'kubernetes apply-here')
        printf '{"outcome": "is applied", "secrets": {"app": "%s"}}\n' "$(cat /data/identity)" ;;
    'start --member') serve ;;
    'start ')
        cluster=$(cat /proc/sys/kernel/random/uuid)
        mkdir -p "/clusters/$cluster/members/$POD"
        become_member "$cluster" ;;
    token*) mktemp "/clusters/$(cat /data/identity)/token.XXXXXX" ;;
    join*)
        token=$(cat /tokens/token)
        rm "$token"
        case "$*" in *--replace*) ;; *) mkdir "${token%/*}/members/$POD" ;; esac
        become_member "$(basename "${token%/*}")" ;;
    status*)
        members=$(ls "/clusters/$(cat /data/identity)/members" | sed 's/.*/{"id": "&", "name": "&", "peers": ""}/')
        printf '{"writable": true, "nodes": [%s]}\n' "$(echo "$members" | paste -sd,)" ;;
    *) exit 2 ;;
esac
