# The container image, for the processor of the machine that builds it. docs/container.md is its manual.
# `docker compose up`, `docker build` and `make image` all use this file, so it has no syntax that only one builder knows.
ARG BASE=debian:13-slim

FROM $BASE AS build
WORKDIR /weir

# All downloads come before the sources, so that a change of those repeats none.
COPY Makefile ./
COPY deploy/*.mk deploy/*.sh deploy/
RUN deploy/packages.sh make ca-certificates && make build-packages && make build/licenses

COPY base base
COPY proto proto
COPY log log
COPY metadata metadata
COPY quorum quorum
COPY config config
COPY net net
COPY cluster cluster
COPY schema schema
COPY bucket bucket
COPY broker broker
COPY sql sql
COPY tools tools
RUN make -j"$(nproc)" install DESTDIR=/installed PREFIX=/usr LDFLAGS=-s

COPY LICENSE NOTICE ./
RUN install -D -m 644 -t /installed/usr/share/doc/weir LICENSE NOTICE && cp -r build/licenses /installed/usr/share/doc/weir
# The Debian packages with the libraries that the programs are linked to.
RUN objdump -p /installed/usr/bin/* | awk '$1 == "NEEDED" { print "*/" $2 }' | xargs dpkg-query --search >owners \
    && grep -v '^diversion' owners | cut -d : -f 1 | sort -u >packages


FROM $BASE
# Kerberos and libcurl are loaded when they are needed. Many health checks use netcat.
COPY --from=build /weir/packages /tmp/
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        $(cat /tmp/packages) ca-certificates libcurl4t64 libgssapi-krb5-2 netcat-openbsd tzdata \
    && rm -rf /tmp/packages /var/lib/apt/lists/* /var/cache/apt/*
COPY --from=build /installed/usr /usr
COPY deploy/image /tmp/image
RUN /tmp/image/layout.sh / && rm -r /tmp/image

LABEL org.opencontainers.image.title=weir
ENV PATH=/usr/sbin:/usr/bin:/opt/kafka/bin
# A number, so that an engine can see that it isn't root.
USER 1000:1000
VOLUME /var/lib/kafka/data /mnt/shared/config /etc/kafka/secrets
EXPOSE 9092
CMD ["/etc/kafka/docker/run"]
