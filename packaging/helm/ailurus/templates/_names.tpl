{{/*
The first part of all names: a DNS label of at most 50 characters that begins with a letter. The
longest suffix has 13 characters. A name that had to be changed gets a hash, so that it stays unique.
*/}}
{{- define "ailurus.fullname" -}}
{{- $wanted := .Release.Name -}}
{{- /* In a parent chart, this is the alias. */ -}}
{{- $chart := lower .Chart.Name | replace "_" "-" -}}
{{- $isNamed := and (eq $chart "ailurus") (contains $chart $wanted) -}}
{{- if not $isNamed }}{{ $wanted = printf "%s-%s" $wanted $chart }}{{ end -}}
{{- $wanted = .Values.fullnameOverride | default $wanted -}}
{{- if regexMatch "^[a-z][-a-z0-9]{0,49}$" $wanted -}}
{{- $wanted -}}
{{- else -}}
{{- $label := regexReplaceAll "^([0-9])" (replace "." "-" $wanted) "a${1}" -}}
{{- printf "%s-%s" (trunc 43 $label | trimAll "-") (sha256sum $wanted | trunc 6) -}}
{{- end -}}
{{- end -}}

{{/* The DNS name of the service through which clients find the brokers. */}}
{{- define "ailurus.bootstrapHost" -}}
{{ include "ailurus.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS name of the headless service. Each pod has a name below it. */}}
{{- define "ailurus.brokersDomain" -}}
{{ include "ailurus.fullname" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "ailurus.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "ailurus.fullname" .)) }}
{{- end -}}

{{- define "ailurus.serviceAccount" -}}
{{ (.Values.serviceAccount).existing | default (include "ailurus.fullname" .) }}
{{- end -}}

{{/* The labels of one cluster. The release of a parent chart can have several clusters. */}}
{{- define "ailurus.clusterLabels" -}}
app.kubernetes.io/name: ailurus
app.kubernetes.io/instance: {{ quote .Release.Name }}
ailurus/cluster: {{ include "ailurus.fullname" . | quote }}
{{- end -}}

{{/* The labels that select the pods of brokers, and not those of jobs. They can never change. */}}
{{- define "ailurus.brokerLabels" -}}
{{ include "ailurus.clusterLabels" . }}
app.kubernetes.io/component: broker
{{- end -}}

{{- define "ailurus.jobLabels" -}}
{{ include "ailurus.clusterLabels" . }}
app.kubernetes.io/component: job
{{- end -}}

{{- define "ailurus.labels" -}}
{{ include "ailurus.clusterLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ quote .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{/* The name, the namespace and the labels of an object. Takes the root and the name's suffix. */}}
{{- define "ailurus.metadata" -}}
{{- $root := index . 0 -}}
name: {{ printf "%s%s" (include "ailurus.fullname" $root) (index . 1) | quote }}
namespace: {{ quote $root.Release.Namespace }}
labels:
  {{- include "ailurus.labels" $root | nindent 2 }}
{{- end -}}
