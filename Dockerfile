# One image per component: FROM scratch, one static binary and its licences, not root. Those that access an archive
# also have the public CAs.
#
#   docker build --target broker --tag gantry-broker .        builds one binary, in the stage `build-broker`; needs BuildKit
#   make images                                               binaries built on the host stand in for the stages `build-*`
#
# Targets: broker, namesrv, controller, proxy, gateway, operator, gantry (the command line tool and the console),
# and dev (a whole cluster for development and tests; see docs/start/docker.md).
# deploy/images adds the labels that this file cannot know: version, revision, created and source.

FROM docker.io/library/rust:1.95-bookworm AS source
# Downloads and compiled dependencies stay in the builder's cache.
ENV CARGO_HOME=/cache/cargo CARGO_TARGET_DIR=/cache/target
WORKDIR /src
COPY . .

FROM source AS build-broker
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-broker

FROM scratch AS broker
COPY --from=build-broker /gantry-broker.copyright /usr/share/doc/gantry/copyright
COPY --from=build-broker /ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build-broker /gantry-broker /gantry-broker
LABEL org.opencontainers.image.title="gantry-broker" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's broker"
USER 65532:65532
ENTRYPOINT ["/gantry-broker"]

FROM source AS build-namesrv
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-namesrv

FROM scratch AS namesrv
COPY --from=build-namesrv /gantry-namesrv.copyright /usr/share/doc/gantry/copyright
COPY --from=build-namesrv /gantry-namesrv /gantry-namesrv
LABEL org.opencontainers.image.title="gantry-namesrv" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's name server"
USER 65532:65532
ENTRYPOINT ["/gantry-namesrv"]

FROM source AS build-controller
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-controller

FROM scratch AS controller
COPY --from=build-controller /gantry-controller.copyright /usr/share/doc/gantry/copyright
COPY --from=build-controller /gantry-controller /gantry-controller
LABEL org.opencontainers.image.title="gantry-controller" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's controller, which elects masters"
USER 65532:65532
ENTRYPOINT ["/gantry-controller"]

FROM source AS build-proxy
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-proxy

FROM scratch AS proxy
COPY --from=build-proxy /gantry-proxy.copyright /usr/share/doc/gantry/copyright
COPY --from=build-proxy /gantry-proxy /gantry-proxy
LABEL org.opencontainers.image.title="gantry-proxy" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's proxy for gRPC clients"
USER 65532:65532
ENTRYPOINT ["/gantry-proxy"]

FROM source AS build-gateway
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-gateway

FROM scratch AS gateway
COPY --from=build-gateway /gantry-gateway.copyright /usr/share/doc/gantry/copyright
COPY --from=build-gateway /gantry-gateway /gantry-gateway
LABEL org.opencontainers.image.title="gantry-gateway" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's gateway for MQTT and AMQP clients"
USER 65532:65532
ENTRYPOINT ["/gantry-gateway"]

FROM source AS build-operator
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry-operator

FROM scratch AS operator
COPY --from=build-operator /gantry-operator.copyright /usr/share/doc/gantry/copyright
COPY --from=build-operator /gantry-operator /gantry-operator
LABEL org.opencontainers.image.title="gantry-operator" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's Kubernetes operator"
USER 65532:65532
ENTRYPOINT ["/gantry-operator"]

FROM source AS build-gantry
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry

FROM scratch AS gantry
COPY --from=build-gantry /gantry.copyright /usr/share/doc/gantry/copyright
COPY --from=build-gantry /ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build-gantry /gantry /gantry
LABEL org.opencontainers.image.title="gantry" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="Gantry's command line tool and console"
USER 65532:65532
ENTRYPOINT ["/gantry"]

FROM source AS build-dev
# Unoptimised, because a new user waits for this build. A release replaces the stage with its optimised binary.
ARG PROFILE=quick
RUN --mount=type=cache,id=gantry,target=/cache,sharing=locked deploy/build-stage gantry

FROM scratch AS dev
COPY --from=build-dev --chown=65532:65532 /directories/ /
COPY --from=build-dev /gantry.copyright /usr/share/doc/gantry/copyright
COPY --from=build-dev /ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build-dev /gantry /gantry
LABEL org.opencontainers.image.title="gantry-dev" org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="A Gantry cluster in one container, for development and tests"
# Commands in the container use the internal listener, whose broker addresses do not depend on published ports.
ENV PATH=/ GANTRY_BIND=0.0.0.0 GANTRY_ADVERTISE=localhost GANTRY_DATA=/data GANTRY_IN_DEVELOPMENT_IMAGE=true NAMESRV_ADDR=127.0.0.1:9856
VOLUME /data
# Name server, broker, proxy (gRPC), MQTT, AMQP, console.
EXPOSE 9876 10911 8081 1883 5672 9875
HEALTHCHECK --interval=2s --timeout=10s --start-period=30s CMD ["/gantry", "explain"]
USER 65532:65532
ENTRYPOINT ["/gantry"]
CMD ["up"]

# Without --target, Docker builds the last stage.
FROM gantry
