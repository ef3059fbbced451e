# A service, raftlens behind it, and Jaeger: docker compose -f examples/forward/compose.yaml up
#
# http://localhost:8080 orders cars; http://localhost:16686 shows why some orders are slow: search the
# service "frontend" for the tag raftlens.verdict=slow. See docs/backends.md.
name: raftlens-forward

services:
  jaeger:
    image: jaegertracing/jaeger:${JAEGER_VERSION:-latest}
    ports: ["127.0.0.1:16686:16686"]

  raftlens:
    build:
      context: ../..
      dockerfile: examples/forward/Dockerfile
    command: >-
      record --listen 0.0.0.0:4317,0.0.0.0:4318 --forward http://jaeger:4318 --explain
      --queue /var/lib/raftlens/queue
    # What Jaeger has not taken yet outlives the container.
    volumes: ["waiting:/var/lib/raftlens"]
    depends_on: [jaeger]
    restart: unless-stopped

  # Jaeger's own example: four services that order a car.
  hotrod:
    image: jaegertracing/example-hotrod:${HOTROD_VERSION:-latest}
    command: ["all"]
    environment:
      OTEL_EXPORTER_OTLP_ENDPOINT: http://raftlens:4318
    ports: ["127.0.0.1:8080:8080"]
    depends_on: [raftlens]

volumes:
  waiting:
