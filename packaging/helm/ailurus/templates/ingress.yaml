{{- $name := include "ailurus.fullname" . }}
{{- range include "ailurus.ingresses" . | fromJsonArray }}
{{- $isConsole := eq .name "console" }}
{{- $service := ternary (printf "%s-console" $name) $name $isConsole }}
{{- $port := int .port }}
{{- if $isConsole }}
---
# A session is known to one broker, and controllers differ in how they keep a browser at one pod.
apiVersion: v1
kind: Service
metadata:
  {{- include "ailurus.metadata" (list $ "-console") | nindent 2 }}
spec:
  selector:
    {{- include "ailurus.brokerLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ int $.Values.console.broker }}
  ports:
    - {name: console, port: {{ $port }}, targetPort: admin, appProtocol: {{ .scheme }}}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "ailurus.metadata" (list $ (printf "-%s" .name)) | nindent 2 }}
  {{- $nginx := dict "nginx.ingress.kubernetes.io/backend-protocol" (upper .scheme) }}
  {{- $_ := set $nginx "nginx.ingress.kubernetes.io/proxy-body-size" "4m" }}
  {{- if eq .name "proxy" }}
  {{- /* The body of one request may be an endless stream of records. */}}
  {{- $_ := set $nginx "nginx.ingress.kubernetes.io/proxy-body-size" "0" }}
  {{- $_ := set $nginx "nginx.ingress.kubernetes.io/proxy-request-buffering" "off" }}
  {{- end }}
  annotations: {{- mergeOverwrite $nginx (.ingress.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- with .ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .ingress.tlsSecret }}
  tls:
    - hosts: [{{ quote .ingress.host }}]
      secretName: {{ quote .ingress.tlsSecret }}
  {{- end }}
  rules:
    - host: {{ quote .ingress.host }}
      http:
        paths:
          {{- /* The metrics and the probes of the admin port stay inside. */}}
          {{- range ternary (list "/console" "/api") (list "/") $isConsole }}
          - path: {{ . }}
            pathType: Prefix
            backend:
              service: {name: {{ quote $service }}, port: {number: {{ $port }}}}
          {{- end }}
{{- end }}
