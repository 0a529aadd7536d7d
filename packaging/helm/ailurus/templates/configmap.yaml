{{- $files := dict "ailurus.toml" (include "ailurus.configFile" .) }}
{{- range $id, $address := include "ailurus.externalAddresses" . | fromJsonArray }}
{{- $host := printf "%s-%d.%s" (include "ailurus.fullname" $) $id (include "ailurus.brokersDomain" $) }}
{{- $listeners := printf "INTERNAL://%s:9092,EXTERNAL://%s" $host $address }}
{{- $_ := set $files (printf "advertised-listeners-%d" $id) $listeners }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
