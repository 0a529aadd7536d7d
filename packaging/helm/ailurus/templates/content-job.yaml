{{- $apply := .Values.apply | default dict }}
{{- $content := .Values.content | default dict }}
{{- if or $content $apply.configMaps }}
{{- $name := include "ailurus.fullname" . }}

{{- /* The job mounts each Secret that the values name. */}}
{{- $secrets := $apply.secrets | default list }}
{{- $sources := values ($content.settings | default dict) }}
{{- range $content.users }}{{ $sources = append $sources .password }}{{ end }}
{{- range $content.mirrors }}{{ $sources = append $sources .client_properties }}{{ end }}
{{- range $sources }}
  {{- if and (kindIs "map" .) .secret }}{{ $secrets = append $secrets .secret }}{{ end }}
{{- end }}
{{- $secrets = $secrets | uniq | sortAlpha }}

{{- /* The users of `auth` have another job, so pruning must leave them alone. */}}
{{- $kept := list }}
{{- range .Values.auth.users }}{{ $kept = append $kept .name }}{{ end }}

{{- $mounts := list (dict "name" "content" "mountPath" "/etc/ailurus/values" "readOnly" true) }}
{{- range $number, $map := $apply.configMaps }}
  {{- $path := printf "/etc/ailurus/config-maps/%s" $map }}
  {{- $mounts = append $mounts (dict "name" (printf "content-%d" $number) "mountPath" $path "readOnly" true) }}
{{- end }}
{{- range $number, $secret := $secrets }}
  {{- $path := printf "/etc/ailurus/secrets/%s" $secret }}
  {{- $mounts = append $mounts (dict "name" (printf "secret-%d" $number) "mountPath" $path "readOnly" true) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ailurus.metadata" (list . "-content") | nindent 2 }}
data:
  # JSON is valid YAML, and has all digits of large numbers.
  content.yaml: {{ toPrettyJson $content | include "ailurus.text" }}
  keep.yaml: {{ dict "keep" (dict "users" $kept) | toJson | include "ailurus.text" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ailurus.metadata" (list . "-content") | nindent 2 }}
  annotations:
    # A rollback has no such hook, because it would prune the topics of later releases.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 6
  ttlSecondsAfterFinished: 86400
  # A mistake in the content, or a missing confirmation, fails at once.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {containerName: apply, operator: In, values: [2, 5]}
        # The API of Kubernetes 1.28 declares this field as required.
        onPodConditions: []
  template:
    metadata:
      {{- include "ailurus.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "ailurus.jobPodSpec" . | nindent 6 }}
      {{- if not (or .Values.tls.enabled .Values.auth.enabled) }}
      volumes:
      {{- end }}
        - name: content
          configMap:
            name: {{ $name }}-content
        {{- range $number, $map := $apply.configMaps }}
        - name: content-{{ $number }}
          configMap:
            name: {{ quote $map }}
        {{- end }}
        {{- range $number, $secret := $secrets }}
        - name: secret-{{ $number }}
          secret:
            secretName: {{ quote $secret }}
        {{- end }}
      initContainers:
        - name: wait
          {{- $scheme := ternary "http" "https" (empty (include "ailurus.adminTls" .)) }}
          args: [probe, ready, "--admin-addr={{ $scheme }}://{{ include "ailurus.bootstrapHost" . }}:9644", --wait=30m]
          {{- include "ailurus.client" . | nindent 10 }}
      containers:
        - name: apply
          args:
            - apply
            - --file=/etc/ailurus/values
            {{- range $apply.configMaps }}
            - --file=/etc/ailurus/config-maps/{{ . }}
            {{- end }}
            - --secrets=/etc/ailurus/secrets
            {{- if $apply.prune }}
            - --prune
            {{- end }}
            {{- if $apply.confirm }}
            - --yes
            {{- end }}
            {{- if $apply.resendSecrets }}
            - --resend-secrets
            {{- end }}
          {{- $root := dict "Values" .Values "Release" .Release "Chart" .Chart "mounts" $mounts }}
          {{- include "ailurus.client" $root | nindent 10 }}
{{- end }}
