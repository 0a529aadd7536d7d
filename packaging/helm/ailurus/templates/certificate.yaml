{{- if .Values.tls.certManager.issuerName }}
{{- $name := include "ailurus.fullname" . }}
{{- $short := printf "%s.%s" $name .Release.Namespace }}
{{- $hosts := list (printf "*.%s" (include "ailurus.brokersDomain" .)) (include "ailurus.bootstrapHost" .) }}
{{- $hosts = concat $hosts (list (printf "%s.svc" $short) $short $name) .Values.tls.certManager.extraNames }}
{{- range include "ailurus.externalAddresses" . | fromJsonArray }}
{{- $hosts = append $hosts (regexReplaceAll ":[0-9]+$" . "" | trimAll "[]") }}
{{- end }}
{{- $names := list }}
{{- $addresses := list }}
{{- range uniq $hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}
{{- $addresses = append $addresses . }}
{{- else }}
{{- $names = append $names . }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "ailurus.tlsSecret" . | quote }}
  issuerRef:
    name: {{ quote .Values.tls.certManager.issuerName }}
    kind: {{ quote .Values.tls.certManager.issuerKind }}
    group: {{ quote .Values.tls.certManager.issuerGroup }}
  # Brokers admit each other by this subject, so it includes the namespace.
  commonName: {{ quote $name }}
  subject:
    organizationalUnits: [{{ quote .Release.Namespace }}]
  dnsNames: {{- toYaml $names | nindent 4 }}
  {{- with $addresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
{{- end }}
