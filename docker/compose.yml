# Three nodes on one machine, formed as any cluster is: n1 starts, n2 and n3 join by tokens of n1.
#   docker compose -f docker/compose.yml up --build
# Then: docker compose -f docker/compose.yml exec n1 mys3d status
# The keys: set S3_ACCESSKEY and S3_SECRETKEY in the environment or in docker/.env, or read the generated ones:
#   docker compose -f docker/compose.yml exec n1 mys3d env

x-node: &node
  image: mys3d
  restart: unless-stopped
  stop_grace_period: 30s

x-environment: &environment
  S3_ACCESSKEY: ${S3_ACCESSKEY:-}
  S3_SECRETKEY: ${S3_SECRETKEY:-}
  MYS3D_ADMIN_BIND: 0.0.0.0    # for the console

services:
  n1:
    <<: *node
    build:    # only here: builds of one tag by several services collide
      context: ..
      dockerfile: docker/Dockerfile
    environment:
      <<: *environment
      S3_BUCKET: ${S3_BUCKET:-demo}
      MYS3D_NAME: n1
      MYS3D_ZONE: n1
      MYS3D_ADVERTISE: n1
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    volumes: ["n1:/data", "state:/state"]    # the second tells n1, when /data is empty, that its disk is not mounted

  # Types `mys3d token` twice, once n1 serves. It shares the process table of n1, by which the command line tells a
  # running node from a dead one, and its network, to reach the admin port on loopback. A token that n2 or n3 do not need
  # any more expires within the hour. After the first time it must not wait, because n1 then serves only together with
  # another node, and those wait for this service.
  tokens:
    image: mys3d
    depends_on:
      n1: {condition: service_started}
    network_mode: service:n1
    pid: service:n1
    volumes: ["n1:/data", "tokens:/tokens"]
    entrypoint:
      - sh
      - -ec
      - |
        for attempt in $$(seq 100); do
          if mys3d-ready; then break; fi
          if [ -s /tokens/n3 ]; then exit 0; fi
          sleep 2
        done
        umask 077
        for node in n2 n3; do mys3d token > /tokens/$$node; done
    command: []
    healthcheck: {disable: true}

  n2:
    <<: *node
    depends_on:
      tokens: {condition: service_completed_successfully}
    environment:
      <<: *environment
      MYS3D_NAME: n2
      MYS3D_ZONE: n2
      MYS3D_ADVERTISE: n2
      MYS3D_TOKEN_FILE: /tokens/n2
    ports: ["127.0.0.1:9010:9000", "127.0.0.1:9011:9001"]
    volumes: ["n2:/data", "tokens:/tokens:ro"]

  n3:
    <<: *node
    depends_on:
      tokens: {condition: service_completed_successfully}
    environment:
      <<: *environment
      MYS3D_NAME: n3
      MYS3D_ZONE: n3
      MYS3D_ADVERTISE: n3
      MYS3D_TOKEN_FILE: /tokens/n3
    ports: ["127.0.0.1:9020:9000", "127.0.0.1:9021:9001"]
    volumes: ["n3:/data", "tokens:/tokens:ro"]

volumes:
  n1:
  n2:
  n3:
  state:
  tokens:
