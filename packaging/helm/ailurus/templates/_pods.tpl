{{/* The fields that the pods of brokers and jobs have in common. */}}
{{- define "ailurus.podSpec" -}}
automountServiceAccountToken: false
# The variables for services named `ailurus` or `kafka` would look like settings.
enableServiceLinks: false
securityContext:
  {{- $context := dict }}
  {{- range $key, $value := .Values.podSecurityContext }}
    {{- if not (kindIs "invalid" $value) }}{{ $_ := set $context $key $value }}{{ end }}
  {{- end }}
  {{- toYaml $context | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The fields that all containers have in common. */}}
{{- define "ailurus.container" -}}
{{- $image := .Values.image -}}
{{- if $image.digest -}}
image: {{ printf "%s@%s" $image.repository $image.digest | quote }}
{{- else -}}
image: {{ printf "%s:%s" $image.repository $image.tag | quote }}
{{- end }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{/* The resources of a container that runs one command. */}}
{{- define "ailurus.commandResources" -}}
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {cpu: 1, memory: 256Mi}
{{- end -}}

{{/* Quotes any text. JSON's strings are valid YAML, except for the character DEL. */}}
{{- define "ailurus.text" -}}
{{ toJson . | replace "\x7f" "\\u007f" }}
{{- end -}}

{{/* Quotes a text for `args` or `env`, where Kubernetes would expand $(NAME). */}}
{{- define "ailurus.literal" -}}
{{ replace "$" "$$" . | include "ailurus.text" }}
{{- end -}}

{{/* The key of a user's password in the chart's Secret. A user's name need not be a valid key. */}}
{{- define "ailurus.passwordKey" -}}
password-{{ sha256sum .name | trunc 16 }}
{{- end -}}

{{/* The Secret and the key with the password of a user. Takes the root and the user. */}}
{{- define "ailurus.passwordRef" -}}
{{- $user := index . 1 -}}
{{- if $user.existingSecret -}}
{{ dict "name" $user.existingSecret "key" ($user.key | default "password") | toJson }}
{{- else -}}
{{- $secret := printf "%s-users" (include "ailurus.fullname" (index . 0)) -}}
{{ dict "name" $secret "key" (include "ailurus.passwordKey" $user) | toJson }}
{{- end -}}
{{- end -}}

{{/* The affinity of the brokers: that of the values, and the term that keeps them on different nodes. */}}
{{- define "ailurus.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- if ne .Values.spread.nodes "none" -}}
  {{- $selector := dict "matchLabels" (include "ailurus.brokerLabels" . | fromYaml) -}}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
  {{- if eq .Values.spread.nodes "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end -}}
  {{- $key := printf "%sDuringSchedulingIgnoredDuringExecution" .Values.spread.nodes -}}
  {{- $apart := $affinity.podAntiAffinity | default dict -}}
  {{- $_ := set $affinity "podAntiAffinity" (set $apart $key (append (get $apart $key | default list) $term)) -}}
{{- end -}}
{{- if $affinity }}{{ toYaml $affinity }}{{ end -}}
{{- end -}}

{{/* The volume with the password of the first user. */}}
{{- define "ailurus.adminVolume" -}}
{{- $password := include "ailurus.passwordRef" (list . .Values.auth.admin) | fromJson -}}
- name: admin
  secret:
    secretName: {{ quote $password.name }}
    items:
      - {key: {{ quote $password.key }}, path: password}
{{- end -}}

{{/* The labels and the annotations of the pod of a job. */}}
{{- define "ailurus.jobPodMetadata" -}}
labels:
  {{- include "ailurus.jobLabels" . | nindent 2 }}
  {{- with (.Values.jobs).podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with (.Values.jobs).podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The pod of a job, without its containers. */}}
{{- define "ailurus.jobPodSpec" -}}
restartPolicy: Never
{{ include "ailurus.podSpec" . }}
{{- if or .Values.tls.enabled .Values.auth.enabled }}
volumes:
{{- end }}
{{- if .Values.auth.enabled }}
  {{- include "ailurus.adminVolume" . | nindent 2 }}
{{- end }}
{{- if .Values.tls.enabled }}
  - name: tls
    secret:
      secretName: {{ include "ailurus.tlsSecret" . | quote }}
      {{- if not .Values.tls.requireClientCertificates }}
      items:
        - {key: ca.crt, path: ca.crt}
      {{- end }}
{{- end }}
{{- end -}}

{{/* The variables with which a command connects to a listener with TLS. */}}
{{- define "ailurus.tlsVariables" -}}
- {name: AILURUS_TLS_CA, value: /etc/ailurus/tls/ca.crt}
{{- if .Values.tls.requireClientCertificates }}
- {name: AILURUS_TLS_CERT, value: /etc/ailurus/tls/tls.crt}
- {name: AILURUS_TLS_KEY, value: /etc/ailurus/tls/tls.key}
{{- end }}
{{- end -}}

{{/*
A container that runs a command as the first user. It ends with `env`, so that more can follow. The
root may have further volume mounts under `mounts`.
*/}}
{{- define "ailurus.client" -}}
{{ include "ailurus.container" . }}
{{ include "ailurus.commandResources" . }}
command:
  - /usr/bin/ailurus
  {{- if .Values.auth.enabled }}
  {{- /* The broker drops a line end after the password. A command does so only for a file. */}}
  - --sasl-password-file=/etc/ailurus/admin/password
  {{- end }}
{{- if or .Values.tls.enabled .Values.auth.enabled (hasKey . "mounts") }}
volumeMounts:
{{- end }}
{{- range get . "mounts" | default list }}
  - {{ toJson . }}
{{- end }}
{{- if .Values.auth.enabled }}
  - {name: admin, mountPath: /etc/ailurus/admin, readOnly: true}
{{- end }}
{{- if .Values.tls.enabled }}
  - {name: tls, mountPath: /etc/ailurus/tls, readOnly: true}
{{- end }}
env:
  - name: AILURUS_BOOTSTRAP
    value: "{{ include "ailurus.bootstrapHost" . }}:9092"
  {{- if .Values.tls.enabled }}
  {{- include "ailurus.tlsVariables" . | nindent 2 }}
  {{- end }}
  {{- if .Values.auth.enabled }}
  - name: AILURUS_SASL_USER
    value: {{ include "ailurus.literal" .Values.auth.admin.name }}
  {{- end }}
{{- end -}}
