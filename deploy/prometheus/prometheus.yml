# Scrapes a fleet whose nodes are called a, b and c, as in deploy/compose.
global: {scrape_interval: 15s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: fleet # the name of the fleet in alerts and in the dashboard; each fleet needs its own
    scheme: https
    # Only the catalog's voters report the whole fleet. Remove this to also get your own metrics from Config.Registerer.
    params: {fleet: [voters]}
    tls_config: {ca_file: /etc/fleetd/ca.pem}
    authorization: {credentials_file: /etc/fleetd/read.token}
    static_configs:
      - targets: ["a:7900", "b:7900", "c:7900"]
