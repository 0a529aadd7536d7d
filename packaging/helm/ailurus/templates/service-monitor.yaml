{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ailurus.fullname" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- merge dict .labels (include "ailurus.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  # The alert rules expect the job `ailurus`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "ailurus.brokerLabels" $ | nindent 6 }}
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ quote .interval }}
      {{- if include "ailurus.adminTls" $ }}
      scheme: https
      tlsConfig:
        serverName: {{ include "ailurus.bootstrapHost" $ }}
        ca:
          secret: {name: {{ include "ailurus.tlsSecret" $ | quote }}, key: ca.crt}
      {{- end }}
      {{- $scraper := .user }}
      {{- range $.Values.auth.users }}
      {{- if eq .name $scraper }}
      basicAuth:
        username: {name: {{ include "ailurus.fullname" $ }}-users, key: metrics-user}
        password: {{ include "ailurus.passwordRef" (list $ .) }}
      {{- end }}
      {{- end }}
      # The address of a pod changes with each restart, and its name does not.
      relabelings:
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name, __meta_kubernetes_namespace]
          separator: "."
          targetLabel: instance
{{- end }}
{{- end }}
