# As in the examples of table formats: a directory of root, a domain for buckets, no health check of its own, and a
# client that waits in a loop and then stays running.
services:
  minio:
    image: minio/minio
    command: ["server", "/data", "--console-address", ":9001"]
    ports: ["127.0.0.1:9000:9000"]
    environment:
      - MINIO_ROOT_USER=admin
      - MINIO_ROOT_PASSWORD=root-secret
      - MINIO_DOMAIN=minio
    networks:
      default:
        aliases: [uploads.minio]
    volumes: ["./data:/data"]
  mc:
    image: minio/mc
    init: true
    depends_on: [minio]
    entrypoint: |
      /bin/sh -c "
      until (/usr/bin/mc alias set lake http://minio:9000 admin root-secret) do echo waiting && sleep 1; done;
      /usr/bin/mc mb lake/uploads;
      /usr/bin/mc mb lake/public;
      /usr/bin/mc anonymous set public lake/public;
      /usr/bin/mc admin user add lake app app-secret;
      /usr/bin/mc admin policy attach lake readwrite --user app;
      touch /tmp/done;
      tail -f /dev/null
      "
    healthcheck: {test: "test -e /tmp/done", interval: 2s, start_period: 10m}
  app:
    image: application
    depends_on: [mc]
