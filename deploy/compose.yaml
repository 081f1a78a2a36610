# A cluster of three nodes on one machine. It survives the loss of any one of them.
#
#     docker compose -f deploy/compose.yaml up --detach --wait
#
#     clients on this machine     127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292
#     clients in other services   weir1:9092,weir2:9092,weir3:9092
#     the status page             http://127.0.0.1:9404
#
# Nobody is asked for a password, so the ports are open to this machine only.
# `down` keeps the records, `down --volumes` deletes them.
name: weir

x-node: &node
  image: ${WEIR_IMAGE:-weir:0.2.0}
  restart: unless-stopped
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
    hostname: weir1
    ports: ["127.0.0.1:9092:9094", "127.0.0.1:9404:9404"]
    volumes: ["weir1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir1:9092,HOST://127.0.0.1:9092,CONTROLLER://weir1:9093

  weir2:
    <<: *node
    hostname: weir2
    ports: ["127.0.0.1:9192:9094", "127.0.0.1:9405:9404"]
    volumes: ["weir2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir2:9092,HOST://127.0.0.1:9192,CONTROLLER://weir2:9093

  weir3:
    <<: *node
    hostname: weir3
    ports: ["127.0.0.1:9292:9094", "127.0.0.1:9406:9404"]
    volumes: ["weir3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://weir3:9092,HOST://127.0.0.1:9292,CONTROLLER://weir3:9093

volumes:
  weir1:
  weir2:
  weir3:
