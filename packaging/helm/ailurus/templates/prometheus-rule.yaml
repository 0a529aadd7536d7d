{{- if .Values.metrics.rules.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ailurus.fullname" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge dict .Values.metrics.rules.labels (include "ailurus.labels" . | fromYaml) | toYaml | nindent 4 }}
{{- /* The file is a copy of docs/operations/alerts.yml. Here, all clusters have the same job. */}}
{{- $rules := .Files.Get "files/alerts.yml" | replace "by (job)" "by (job, namespace, service)" }}
spec: {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
