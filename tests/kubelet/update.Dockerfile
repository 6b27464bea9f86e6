# Installs the working tree's package into an image that was built earlier, whose dependencies and scripts stay.
FROM localhost/mys3d-kubelet
RUN --mount=type=bind,target=/build,rw \
    pip install --quiet --no-cache-dir --no-compile --no-deps --no-build-isolation --force-reinstall /build \
    && python -m compileall -q --invalidation-mode checked-hash /opt/mys3d/lib/python*/site-packages/mys3d
