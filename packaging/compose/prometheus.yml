global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  # The alert rules expect this name.
  - job_name: ailurus
    static_configs:
      - targets: ["broker-1:9644", "broker-2:9644", "broker-3:9644"]
