# An old file: a shell makes directories, which are buckets, and the keys have their names from before 2021.
# The path of the volume is relative.
services:
  minio:
    image: minio/minio
    entrypoint: sh
    command: -c 'mkdir -p /data/uploads /data/public && /usr/bin/minio server data'
    stop_grace_period: 2s    # the shell does not pass the signal on, so the server is killed
    ports: ["127.0.0.1:9000:9000"]
    environment: {MINIO_ACCESS_KEY: admin, MINIO_SECRET_KEY: root-secret}
    volumes: ["data:/data"]
  app:
    image: application
    depends_on: [minio]
volumes:
  data:
