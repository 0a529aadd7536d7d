{{- if .Values.decommission.enabled }}
{{- /*
The job succeeds at once if no broker has to leave. An upgrade leaves it out only if it is known to
remove no broker, so that it can repair a cluster that is down. A rollback runs the hooks that were
rendered for its revision, when the later number of brokers was unknown.
*/}}
{{- $installed := include "ailurus.installed" . | fromJson }}
{{- $keepsAll := and $installed (le (int $installed.brokers) (int .Values.replicas)) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ailurus.metadata" (list . "-decommission") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if not $keepsAll }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "ailurus.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "ailurus.jobPodSpec" . | nindent 6 }}
      containers:
        - name: decommission
          args: [cluster, decommission, --above={{ sub .Values.replicas 1 }}, --yes]
          {{- include "ailurus.client" . | nindent 10 }}
{{- end }}
