# Clients find the brokers through this service.
apiVersion: v1
kind: Service
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "ailurus.brokerLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: admin, port: 9644, targetPort: admin}
    {{- range include "ailurus.httpPorts" . | fromJsonArray }}
    - {name: {{ .name }}, port: {{ int .port }}, targetPort: {{ .name }}, appProtocol: {{ .scheme }}}
    {{- end }}
---
# This service gives each pod a name, also while it starts or waits to stop.
apiVersion: v1
kind: Service
metadata:
  {{- include "ailurus.metadata" (list . "-brokers") | nindent 2 }}
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "ailurus.brokerLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: cluster, port: 7092, targetPort: cluster}
    - {name: admin, port: 9644, targetPort: admin}
{{- $external := .Values.external }}
{{- range $id := until (ternary (int .Values.replicas) 0 $external.enabled) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ailurus.metadata" (list $ (printf "-external-%d" $id)) | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ toJson $key }}: {{ replace "{id}" (toString $id) $value | include "ailurus.text" }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A broker that waits to stop still leads partitions, so it must stay reachable.
  publishNotReadyAddresses: true
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ toJson . }}
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "ailurus.brokerLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "ailurus.fullname" $ }}-{{ $id }}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
