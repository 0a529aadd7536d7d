apiVersion: v1
kind: Pod
metadata:
  {{- include "ailurus.metadata" (list . "-health") | nindent 2 }}
    app.kubernetes.io/component: job
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "ailurus.jobPodSpec" . | nindent 2 }}
  containers:
    - name: health
      args: [cluster, health]
      {{- include "ailurus.client" . | nindent 6 }}
