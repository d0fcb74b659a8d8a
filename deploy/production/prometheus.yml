global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

# To receive notifications, add your Alertmanager:
# alerting: {alertmanagers: [{static_configs: [{targets: [alertmanager.example:9093]}]}]}

scrape_configs:
  - job_name: ottla
    static_configs:
      - targets: [controller-1:9404, controller-2:9404, controller-3:9404, broker-1:9404, broker-2:9404, broker-3:9404]

  - job_name: ottla-services
    scheme: https
    tls_config: {ca_file: /secrets/ca.crt}
    basic_auth: {username: prometheus, password_file: /secrets/prometheus.password}
    static_configs:
      - targets: [console:9021, registry:8081, connect:8083]
