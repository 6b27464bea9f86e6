# Stand-ins for MinIO's two images, with the real programs and the conventions of the originals, and an application.
ARG BASE
FROM $BASE AS application
STOPSIGNAL SIGKILL
CMD ["sleep", "infinity"]

FROM $BASE AS mc
COPY mc /usr/bin/
ENTRYPOINT ["mc"]

FROM $BASE AS minio
COPY mc minio /usr/bin/
RUN printf '#!/bin/sh\n[ "$1" = minio ] || set -- minio "$@"\nexec "$@"\n' > /usr/bin/docker-entrypoint.sh \
    && chmod 755 /usr/bin/docker-entrypoint.sh
ENV MINIO_ACCESS_KEY_FILE=access_key MINIO_SECRET_KEY_FILE=secret_key \
    MINIO_ROOT_USER_FILE=access_key MINIO_ROOT_PASSWORD_FILE=secret_key \
    MINIO_KMS_SECRET_KEY_FILE=kms_master_key MINIO_CONFIG_ENV_FILE=config.env MC_CONFIG_DIR=/tmp/.mc
EXPOSE 9000
VOLUME /data
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]
CMD ["minio"]
