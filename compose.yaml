# A cluster of three nodes on one machine. It survives the loss of any one of them.
#
#     docker compose up
#
#     clients on this machine     127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292
#     clients in other services   weir1:9092,weir2:9092,weir3:9092
#     the schema registry         http://127.0.0.1:8081 or http://weir1:8081; if that port is taken, set WEIR_REGISTRY_PORT
#     the status page             http://127.0.0.1:9404
#     topics, groups and SQL      the address that `docker compose logs ui` shows last; it has a secret
#
# Nobody is asked for a password, so the ports are open to this machine only.
# The first start compiles weir, and `up --build` does so again. `down` keeps the records, `down --volumes` deletes them.
name: weir

x-container: &container
  image: weir:0.5.0
  pull_policy: never # weir1 builds it for all
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]

x-node: &node
  <<: *container
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, weir, topics, --bootstrap-server, "localhost:9092", --list]
    interval: 5s
    start_period: 30s

x-settings: &settings
  KAFKA_CLUSTER_NODES: weir1,weir2,weir3
  KAFKA_LISTENERS: PLAINTEXT://:9092,HOST://:9094,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_METRICS_LISTENER: ":9404"

services:
  weir1:
    <<: *node
    build: .
    hostname: weir1
    ports: ["127.0.0.1:9092:9094", "127.0.0.1:9404:9404", "127.0.0.1:${WEIR_REGISTRY_PORT:-8081}:${WEIR_REGISTRY_PORT:-8081}"]
    volumes: ["weir1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir1:9092,HOST://127.0.0.1:9092,CONTROLLER://weir1:9093
      KAFKA_SCHEMA_REGISTRY_LISTENER: ":${WEIR_REGISTRY_PORT:-8081}" # the same port inside and outside, so that weir's commands find it

  weir2:
    <<: *node
    hostname: weir2
    ports: ["127.0.0.1:9192:9094", "127.0.0.1:9405:9404", "127.0.0.1:8181:8181"]
    volumes: ["weir2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir2:9092,HOST://127.0.0.1:9192,CONTROLLER://weir2:9093
      KAFKA_SCHEMA_REGISTRY_LISTENER: ":8181"

  weir3:
    <<: *node
    hostname: weir3
    ports: ["127.0.0.1:9292:9094", "127.0.0.1:9406:9404", "127.0.0.1:8281:8281"]
    volumes: ["weir3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir3:9092,HOST://127.0.0.1:9292,CONTROLLER://weir3:9093
      KAFKA_SCHEMA_REGISTRY_LISTENER: ":8281"

  ui:
    <<: *container
    command: [weir, ui, --host, 0.0.0.0, --port, "9400"]
    ports: ["127.0.0.1:9400:9400"]
    volumes: ["ui:/var/lib/kafka/data"] # for the files of queries
    environment:
      WEIR_BOOTSTRAP_SERVERS: weir1:9092,weir2:9092,weir3:9092
      HOME: /var/lib/kafka/data
      TMPDIR: /var/lib/kafka/data
    depends_on: # it ends if no broker responds
      weir1: {condition: service_healthy}

volumes:
  weir1:
  weir2:
  weir3:
  ui:
