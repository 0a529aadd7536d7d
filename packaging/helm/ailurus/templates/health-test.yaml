apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ailurus.metadata" (list . "-health") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # After a restart or a move, a replica may be behind for a moment.
  backoffLimit: 3
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "ailurus.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "ailurus.jobPodSpec" . | nindent 6 }}
      containers:
        - name: health
          args: [cluster, health]
          {{- include "ailurus.client" . | nindent 10 }}
