# The most common form: a named volume, `mc ready local`, and an init container for which the application waits.
services:
  minio:
    image: minio/minio
    command: server /data --console-address ":9001"
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    environment:
      MINIO_ROOT_USER: admin
      MINIO_ROOT_PASSWORD: root-secret
    volumes: ["data:/data"]
    healthcheck:
      test: ["CMD", "mc", "ready", "local"]
      interval: 5s
      timeout: 5s
      retries: 20
  create-buckets:
    image: minio/mc
    depends_on:
      minio: {condition: service_healthy}
    entrypoint: >
      /bin/sh -ec "
      /usr/bin/mc alias set store http://minio:9000 admin root-secret;
      /usr/bin/mc mb --ignore-existing store/uploads store/public;
      /usr/bin/mc anonymous set download store/public;
      /usr/bin/mc admin user add store app app-secret;
      /usr/bin/mc admin policy attach store readwrite --user app;
      "
  app:
    image: application
    depends_on:
      create-buckets: {condition: service_completed_successfully}
volumes:
  data:
