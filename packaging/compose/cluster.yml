# Three brokers, Prometheus and Grafana:
#   docker compose --file packaging/compose/cluster.yml up --wait
# Clients on this machine connect to localhost:9092 to 9094, and other services to broker-1:19092.
# Nothing is authenticated, so all ports are published only on loopback.
name: ailurus-cluster

x-broker: &broker
  image: localhost/ailurus:latest
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 60s
  # A broker sizes itself by this limit. Without it, each would plan with all memory of the machine.
  mem_limit: 1g

x-settings: &settings
  AILURUS_LISTENERS: HOST://:9092,SERVICES://:19092
  AILURUS_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,SERVICES:PLAINTEXT
  AILURUS_CLUSTER_LISTENER: 0.0.0.0:7092
  AILURUS_CLUSTER_SEEDS: broker-1:7092,broker-2:7092,broker-3:7092
  AILURUS_ADMIN_ANONYMOUS_ACCESS: all
  AILURUS_CONSOLE_ANONYMOUS_ACCESS: all
  # For commands in `docker compose exec`. The addresses of the listener HOST are wrong within a container.
  AILURUS_BOOTSTRAP: 127.0.0.1:19092

services:
  broker-1:
    <<: *broker
    environment:
      <<: *settings
      AILURUS_NODE_ID: 1
      AILURUS_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,SERVICES://broker-1:19092
      AILURUS_CLUSTER_ADVERTISED_LISTENER: broker-1:7092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["broker-1:/var/lib/ailurus"]

  broker-2:
    <<: *broker
    environment:
      <<: *settings
      AILURUS_NODE_ID: 2
      AILURUS_ADVERTISED_LISTENERS: HOST://127.0.0.1:9093,SERVICES://broker-2:19092
      AILURUS_CLUSTER_ADVERTISED_LISTENER: broker-2:7092
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9645:9644"]
    volumes: ["broker-2:/var/lib/ailurus"]

  broker-3:
    <<: *broker
    environment:
      <<: *settings
      AILURUS_NODE_ID: 3
      AILURUS_ADVERTISED_LISTENERS: HOST://127.0.0.1:9094,SERVICES://broker-3:19092
      AILURUS_CLUSTER_ADVERTISED_LISTENER: broker-3:7092
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9646:9644"]
    volumes: ["broker-3:/var/lib/ailurus"]

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../../docs/operations/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/ailurus.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/prometheus.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/ailurus.yml:ro
      - ../../docs/operations/grafana.json:/etc/grafana/dashboards/ailurus.json:ro
    depends_on: [prometheus]

volumes:
  broker-1:
  broker-2:
  broker-3:
  prometheus:
