{{- $data := dict }}
{{- range prepend .Values.auth.users .Values.auth.admin }}
{{- if .password }}{{ $_ := set $data (include "ailurus.passwordKey" .) (b64enc .password) }}{{ end }}
{{- end }}
{{- /* A ServiceMonitor takes the name of its user only from a Secret. */}}
{{- with .Values.metrics.serviceMonitor.user }}{{ $_ := set $data "metrics-user" (b64enc .) }}{{ end }}
{{- if $data }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "ailurus.metadata" (list . "-users") | nindent 2 }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
