# A cluster for development: `docker compose up --wait`. See docs/start/docker.md.
# Clients on this machine use namesrvAddr=127.0.0.1:9876, and other services of this file use gantry:9866.
services:
  gantry:
    image: gantry-dev:1.0.0
    # No registry has this image. Compose builds it if it is missing, and again with --build.
    pull_policy: never
    build: { context: ., target: dev }
    # Published on the loopback address only, because the cluster has no access control.
    ports:
      - 127.0.0.1:9876:9876     # name server
      - 127.0.0.1:10911:10911   # broker
      - 127.0.0.1:8081:8081     # proxy for gRPC clients
      - 127.0.0.1:1883:1883     # MQTT
      - 127.0.0.1:5672:5672     # AMQP and JMS
      - 127.0.0.1:9875:9875     # console
    volumes:
      - data:/data
    # A broker that stops cleanly needs no recovery at its next start.
    stop_grace_period: 1m
volumes:
  data:
