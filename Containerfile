# A small image with quorate and corosync's own tools:
#   podman build --tag quorate . && podman run --rm quorate run --nodes 3 -- corosync-quorumtool -s
FROM docker.io/library/rust:1-trixie AS build
COPY . /source
WORKDIR /source
RUN make all && make install DESTDIR=/installed

FROM docker.io/library/debian:trixie-slim
RUN apt-get update && apt-get install --yes --no-install-recommends corosync && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed /
COPY LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES /usr/local/share/doc/quorate/
RUN ldconfig
ENTRYPOINT ["quorate"]
CMD ["--help"]
