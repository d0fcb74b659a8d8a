# Prometheus configuration for the cluster in compose.yaml. Prometheus must run on the same network as those containers.
# See docs/operations/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: ottla
    static_configs:
      - targets: [controller-1:9404, controller-2:9404, controller-3:9404, broker-1:9404, broker-2:9404, broker-3:9404]

  # Consumer lag comes from the console in deploy/compose.console.yaml. Remove this job if you don't run the console.
  # Add your Connect workers, schema registries and Streams applications here too.
  - job_name: ottla-services
    static_configs:
      - targets: [console:9021]
