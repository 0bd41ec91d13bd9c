# Three nodes in three zones, with certificates, plus Prometheus and Grafana. Everything runs on one machine,
# so this is for trying things out, not for data that matters.
#
#   docker compose -f deploy/compose/compose.yaml up --build
#
#   docker compose -f deploy/compose/compose.yaml exec a /fleetctl status
#
# Grafana shows the fleet at http://localhost:3000.
name: fleet

x-node: &node
  image: fleetd
  depends_on:
    certs: {condition: service_completed_successfully}
  read_only: true
  tmpfs: ["/tmp:mode=1777"] # for fleetctl in the container
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 1m

x-settings: &settings
  FLEET_ADDR: https://localhost:7900 # this and the next two are for fleetctl
  FLEET_CA: /etc/fleetd/ca.pem
  FLEET_TOKEN_FILE: /etc/fleetd/admin.token
  FLEET_JOIN: a:7946,b:7946,c:7946
  FLEET_FLEET: demo # the name of the fleet
  FLEET_JOIN_ONLY: "false" # set it to "true" once the fleet exists, so that new containers never create a second one
  FLEET_GOSSIP: 0.0.0.0:7946
  FLEET_LISTEN: 0.0.0.0:7947
  FLEET_ADMIN: 0.0.0.0:7900
  FLEET_ADMIN_TLS: "true"
  FLEET_ADMIN_TOKEN_FILE: /etc/fleetd/admin.token
  FLEET_TLS_CERT: /etc/fleetd/node.pem
  FLEET_TLS_KEY: /etc/fleetd/node.key
  FLEET_TLS_CA: /etc/fleetd/ca.pem
  FLEET_GOSSIP_KEYS_FILE: /etc/fleetd/gossip.keys
  FLEET_DRAIN_TIMEOUT: 0s # with three nodes replicas have nowhere else to go

services:
  certs: # creates missing secrets, and renews the certificates at each start
    build: {context: ../.., dockerfile: deploy/Containerfile}
    image: fleetd
    entrypoint: [/fleetctl, certs, /secrets, "a=localhost", "b=localhost", "c=localhost"]
    volumes: ["secrets:/secrets"]

  a:
    <<: *node
    environment: {<<: *settings, FLEET_NAME: a, FLEET_ZONE: z1, FLEET_ADVERTISE_GOSSIP: "a:7946", FLEET_ADVERTISE_LISTEN: "a:7947"}
    ports: ["127.0.0.1:7900:7900"]
    volumes:
      - data-a:/data
      - {type: volume, source: secrets, target: /etc/fleetd, read_only: true, volume: {subpath: a}}

  b:
    <<: *node
    environment: {<<: *settings, FLEET_NAME: b, FLEET_ZONE: z2, FLEET_ADVERTISE_GOSSIP: "b:7946", FLEET_ADVERTISE_LISTEN: "b:7947"}
    ports: ["127.0.0.1:7910:7900"]
    volumes:
      - data-b:/data
      - {type: volume, source: secrets, target: /etc/fleetd, read_only: true, volume: {subpath: b}}

  c:
    <<: *node
    environment: {<<: *settings, FLEET_NAME: c, FLEET_ZONE: z3, FLEET_ADVERTISE_GOSSIP: "c:7946", FLEET_ADVERTISE_LISTEN: "c:7947"}
    ports: ["127.0.0.1:7920:7900"]
    volumes:
      - data-c:/data
      - {type: volume, source: secrets, target: /etc/fleetd, read_only: true, volume: {subpath: c}}

  prometheus:
    image: docker.io/prom/prometheus:latest
    depends_on:
      certs: {condition: service_completed_successfully}
    user: "65532:65532" # the user that can read the token
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/data]
    tmpfs: ["/data:uid=65532,gid=65532"]
    volumes:
      - ../prometheus:/etc/prometheus:ro
      - {type: volume, source: secrets, target: /etc/fleetd, read_only: true, volume: {subpath: a}}

  grafana:
    image: docker.io/grafana/grafana:latest
    environment: {GF_AUTH_ANONYMOUS_ENABLED: "true", GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /dashboards/raftfleet.json}
    ports: ["127.0.0.1:3000:3000"]
    configs:
      - {source: datasource, target: /etc/grafana/provisioning/datasources/prometheus.yml}
      - {source: dashboards, target: /etc/grafana/provisioning/dashboards/raftfleet.yml}
    volumes: ["../grafana:/dashboards:ro"]

configs:
  datasource:
    content: |
      apiVersion: 1
      datasources: [{name: Prometheus, type: prometheus, access: proxy, url: "http://prometheus:9090", isDefault: true}]
  dashboards:
    content: |
      apiVersion: 1
      providers: [{name: raftfleet, type: file, options: {path: /dashboards}}]

volumes: {data-a: {}, data-b: {}, data-c: {}, secrets: {}}
