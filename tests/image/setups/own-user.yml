# A home server: the containers run as the owner of the directory, without capabilities. Each step of the preparation
# is a service with arguments for the entry point of minio/mc.
x-mc: &mc
  image: minio/mc
  user: "1000:1000"
  environment:
    MC_HOST_store: http://admin:root-secret@minio:9000
    MC_CONFIG_DIR: /tmp/mc

services:
  minio:
    image: minio/minio
    user: "1000:1000"
    cap_drop: [ALL]
    restart: unless-stopped
    command: minio server /export
    ports: ["127.0.0.1:9000:9000"]
    environment: {MINIO_ROOT_USER: admin, MINIO_ROOT_PASSWORD: root-secret, MINIO_BROWSER: "off"}
    volumes: ["./data:/export"]
    healthcheck:
      test: ["CMD-SHELL", "curl -fs http://localhost:9000/minio/health/cluster || exit 1"]
      interval: 2s
      start_period: 2m
  buckets:
    <<: *mc
    command: mb --ignore-existing store/uploads store/public
    depends_on:
      minio: {condition: service_healthy}
  policy:
    <<: *mc
    command: ["--quiet", "anonymous", "set", "download", "store/public"]
    depends_on:
      buckets: {condition: service_completed_successfully}
  app:
    image: application
    depends_on:
      policy: {condition: service_completed_successfully}
