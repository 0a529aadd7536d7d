{{- if not (.Values.serviceAccount).existing }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.racks.enabled }}
{{- /* These objects have no namespace, so their name has that of the release. */}}
{{- $role := printf "%s-%s" (include "ailurus.fullname" .) (sha256sum .Release.Namespace | trunc 12) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels:
    {{- include "ailurus.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels:
    {{- include "ailurus.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ailurus.serviceAccount" . | quote }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
