{{- if .Values.auth.users }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ailurus.metadata" (list . "-users") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 6
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "ailurus.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "ailurus.jobPodSpec" . | nindent 6 }}
      # The image has no shell, so each command is a container. They run one after the other.
      initContainers:
        - name: wait
          {{- $scheme := ternary "http" "https" (empty (include "ailurus.adminTls" .)) }}
          args: [probe, ready, "--admin-addr={{ $scheme }}://{{ include "ailurus.bootstrapHost" . }}:9644", --wait=30m]
          {{- include "ailurus.client" . | nindent 10 }}
        {{- range $number, $user := .Values.auth.users }}
        - name: user-{{ $number }}
          args: [user, create, --or-update, "--", {{ include "ailurus.literal" $user.name }}]
          {{- include "ailurus.client" $ | nindent 10 }}
            - name: AILURUS_NEW_PASSWORD
              valueFrom:
                secretKeyRef: {{ include "ailurus.passwordRef" (list $ $user) }}
        {{- $acls := $user.acls | default list }}
        {{- if and $.Values.auth.authorization (eq $user.name $.Values.metrics.serviceMonitor.user) }}
        {{- $acls = append $acls (dict "operations" (list "describe") "cluster" true) }}
        {{- end }}
        {{- range $place, $acl := $acls }}
        - name: user-{{ $number }}-acl-{{ $place }}
          args:
            - acl
            - add
            - {{ printf "--allow=User:%s" $user.name | include "ailurus.literal" }}
            - --operation={{ join "," $acl.operations }}
            {{- $flags := dict "topic" $acl.topics "group" $acl.groups "transactional-id" $acl.transactionalIds }}
            {{- range $flag, $names := $flags }}
            {{- range $names }}
            - {{ printf "--%s=%s" $flag . | include "ailurus.literal" }}
            {{- end }}
            {{- end }}
            {{- if $acl.cluster }}
            - --cluster
            {{- end }}
            {{- if $acl.prefixed }}
            - --prefixed
            {{- end }}
          {{- include "ailurus.client" $ | nindent 10 }}
        {{- end }}
        {{- end }}
      containers:
        - name: list
          args: [user, list]
          {{- include "ailurus.client" . | nindent 10 }}
{{- end }}
