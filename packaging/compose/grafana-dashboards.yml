apiVersion: 1
providers:
  - name: ailurus
    type: file
    options: { path: /etc/grafana/dashboards }
