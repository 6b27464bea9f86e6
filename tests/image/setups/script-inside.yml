# A script in the server's container starts MinIO in the background, and prepares it with the mc of the same image.
services:
  minio:
    image: minio/minio
    entrypoint: /bin/bash
    command:
      - -ec
      - |
        rm -f /tmp/done
        /usr/bin/docker-entrypoint.sh server /data --console-address :9001 &
        trap 'kill $$!; wait' TERM
        mc ready local
        mc alias set local http://localhost:9000 "$$MINIO_ROOT_USER" "$$MINIO_ROOT_PASSWORD"
        mc mb -p local/uploads local/public
        mc anonymous set download local/public
        mc admin user info local app || mc admin user add local app app-secret
        mc admin policy attach local readwrite --user app
        touch /tmp/done
        wait
    ports: ["127.0.0.1:9000:9000"]
    environment: {MINIO_ROOT_USER: admin, MINIO_ROOT_PASSWORD: root-secret}
    volumes: ["data:/data"]
    healthcheck: {test: "test -e /tmp/done && mc ready local", interval: 2s, start_period: 10m}
  app:
    image: application
    depends_on:
      minio: {condition: service_healthy}
volumes:
  data:
