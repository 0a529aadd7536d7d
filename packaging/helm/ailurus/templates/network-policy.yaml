{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ailurus.brokerLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Without TLS, a program that reaches this port can read and destroy all data.
    - ports: [{port: 7092}]
      from:
        - podSelector:
            matchLabels:
              {{- include "ailurus.brokerLabels" . | nindent 14 }}
    # The chart's jobs, and commands that `kubectl exec` runs in the pod of a broker.
    - ports: [{port: 9092}, {port: 9644}]
      from:
        - podSelector:
            matchLabels:
              {{- include "ailurus.clusterLabels" . | nindent 14 }}
    - ports: [{port: 9092}{{ range include "ailurus.httpPorts" . | fromJsonArray }}, {port: {{ int .port }}}{{ end }}]
      {{- with .Values.networkPolicy.clientsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: 9644}]
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- $ingresses := include "ailurus.ingresses" . | fromJsonArray }}
    {{- if and $ingresses .Values.networkPolicy.ingressFrom }}
    - ports:
        {{- range $ingresses }}
        - {port: {{ int .port }}}
        {{- end }}
      from: {{- toYaml .Values.networkPolicy.ingressFrom | nindent 8 }}
    {{- end }}
    {{- if .Values.external.enabled }}
    - ports: [{port: 9094}]
    {{- end }}
{{- end }}
