# Secrets, a region, a read-only root, and a probe of liveness only. The container runs as root, in a directory that
# belongs to another user.
services:
  minio:
    image: minio/minio
    restart: always
    read_only: true
    tmpfs: [/tmp]
    command: server --console-address ":9001"
    ports: ["127.0.0.1:9000:9000"]
    environment:
      MINIO_ROOT_USER_FILE: /run/secrets/user
      MINIO_ROOT_PASSWORD_FILE: /run/secrets/password
      MINIO_VOLUMES: /mnt/data
      MINIO_REGION: us-east-1
    secrets: [user, password]
    volumes: ["./data:/mnt/data"]
    healthcheck:
      test: ["CMD", "curl", "-f", "http://localhost:9000/minio/health/live"]
      interval: 5s
      timeout: 20s
      retries: 12
  app:
    image: application
    depends_on:
      minio: {condition: service_healthy}
secrets:
  user: {file: ./user}
  password: {file: ./password}
