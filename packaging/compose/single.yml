# One broker: docker compose --file packaging/compose/single.yml up --wait
# Clients on this machine connect to localhost:9092, and other services to broker:19092.
name: ailurus

services:
  broker:
    image: localhost/ailurus:latest
    pull_policy: never
    environment:
      AILURUS_MODE: dev
      AILURUS_LISTENERS: HOST://:9092,SERVICES://:19092
      AILURUS_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,SERVICES://broker:19092
      AILURUS_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,SERVICES:PLAINTEXT
      AILURUS_ADMIN_ANONYMOUS_ACCESS: all
      AILURUS_CONSOLE_ANONYMOUS_ACCESS: all
    # Nothing is authenticated, so the ports are published only on loopback.
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644", "127.0.0.1:8081:8081", "127.0.0.1:8082:8082"]
    volumes: ["data:/var/lib/ailurus"]
    read_only: true
    cap_drop: [ALL]
    stop_grace_period: 60s

volumes:
  data:
