{{/*
Refuses the names in `config` that are misspelt, or with which a broker would not start. `settings` is
the flat map. A name may begin like one of Kafka's settings without effect, unless it is nearly one of ours.
*/}}
{{- define "ailurus.checkNames" -}}
{{- $known := .root.Files.Get "files/settings.yaml" | fromYaml -}}
{{- $ignored := (.root.Files.Get "files/kafka-settings.yaml" | fromYaml).prefixes -}}
{{- $all := printf " %s" (join " " $known.settings) -}}
{{- range $known.ignoredPrefixes -}}
  {{- if not (contains (printf " %s" .) $all) }}{{ $ignored = append $ignored . }}{{ end -}}
{{- end -}}
{{- range $name, $value := .settings -}}
  {{- $isOverride := false -}}
  {{- if regexMatch "^listener\\.name\\.(?i:internal|external|cluster|admin|registry|proxy|iceberg)\\." $name -}}
    {{- range $known.settings }}{{ if hasSuffix (printf ".%s" .) $name }}{{ $isOverride = true }}{{ end }}{{ end -}}
  {{- end -}}
  {{- if not (or $isOverride (has $name $known.settings)) -}}
    {{- range $known.settings -}}
      {{- if include "ailurus.isTypo" (list $name .) -}}
        {{- fail (printf "config has the unknown setting %s; did you mean %s?" $name .) -}}
      {{- end -}}
    {{- end -}}
    {{- /* Brokers ignore some unknown names without a value. */ -}}
    {{- $isIgnored := eq (toString $value) "" -}}
    {{- range $ignored }}{{ if hasPrefix . $name }}{{ $isIgnored = true }}{{ end }}{{ end -}}
    {{- /* Kafka has no setting that begins like those of our store. */ -}}
    {{- if or (not $isIgnored) (hasPrefix "remote.st" $name) -}}
      {{- fail (printf "config has the unknown setting %s; docs/reference/settings.md lists the names" $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns a text if two names differ in at most two adjacent characters. */}}
{{- define "ailurus.isTypo" -}}
{{- $one := first . -}}
{{- $other := last . -}}
{{- $shared := sub (max (len $one) (len $other)) 2 | int -}}
{{- if and (gt $shared 0) (le $shared (min (len $one) (len $other) | int)) -}}
  {{- range $head := until (add1 $shared | int) -}}
    {{- $tail := sub $head $shared | int -}}
    {{- if and (eq (trunc $head $one) (trunc $head $other)) (eq (trunc $tail $one) (trunc $tail $other)) }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses entries of `config` that the chart sets itself. Takes the flat map of settings. */}}
{{- define "ailurus.checkSettings" -}}
{{- $reasons := dict
  "node.id" "the id is the number of the pod"
  "broker.id" "the id is the number of the pod"
  "log.dirs" "the data is on the pod's volume; use storage"
  "log.dir" "the data is on the pod's volume; use storage"
  "listeners" "use external, tls and auth"
  "advertised.listeners" "use external"
  "listener.security.protocol.map" "use tls and auth"
  "cluster.listener" "the services and the network policy rely on its port"
  "cluster.advertised.listener" "it is the name of the pod"
  "cluster.seeds" "the seeds are the first three pods"
  "cluster.ssl.mode" "use tls.betweenBrokers"
  "ssl.keystore.location" "use tls"
  "ssl.keystore.key.location" "use tls"
  "ssl.truststore.location" "use tls"
  "ssl.client.auth" "use tls.requireClientCertificates"
  "admin.listener" "the probes rely on its port"
  "admin.tls.enable" "use console.tls"
  "sasl.bootstrap.user" "use auth.admin"
  "sasl.bootstrap.password" "use auth.admin"
  "authorizer.class.name" "use auth.authorization"
  "super.users" "use auth.superUsers"
-}}
{{- range $name, $_ := . -}}
  {{- with get $reasons $name }}{{ fail (printf "config cannot set %s: %s" $name .) }}{{ end -}}
{{- end -}}
{{- if eq (get . "shard.direct" | toString | lower) "true" -}}
  {{- fail "config cannot set shard.direct: the services and the network policy have one port for each broker" -}}
{{- end -}}
{{- end -}}

{{/*
Refuses combinations of values. values.schema.json has the rules for single values; its errors
could not explain a combination.
*/}}
{{- define "ailurus.checkValues" -}}
{{- include "ailurus.checkExternal" . -}}
{{- include "ailurus.checkTls" . -}}
{{- include "ailurus.checkAuth" . -}}
{{- include "ailurus.checkMetrics" . -}}
{{- include "ailurus.checkConsole" . -}}
{{- if and (.Values.serviceAccount).existing (.Values.serviceAccount).annotations -}}
  {{- fail "serviceAccount.annotations apply only to the chart's own account, not to serviceAccount.existing" -}}
{{- end -}}
{{- range $key, $_ := include "ailurus.jobLabels" . | fromYaml -}}
  {{- if hasKey (($.Values.jobs).podLabels | default dict) $key -}}
    {{- fail (printf "jobs.podLabels cannot set %s: the network policy admits the jobs by it" $key) -}}
  {{- end -}}
{{- end -}}
{{- range $key, $_ := include "ailurus.brokerLabels" . | fromYaml -}}
  {{- if hasKey $.Values.podLabels $key -}}
    {{- fail (printf "podLabels cannot set %s: the services select the brokers by it" $key) -}}
  {{- end -}}
{{- end -}}
{{- range $key, $_ := .Values.podAnnotations -}}
  {{- if hasPrefix "ailurus/" $key -}}
    {{- fail (printf "podAnnotations cannot set %s: the chart uses this prefix" $key) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "ailurus.checkExternal" -}}
{{- $replicas := int .Values.replicas -}}
{{- with .Values.external -}}
{{- $isNodePort := eq .type "NodePort" -}}
{{- if not .enabled -}}
  {{- if or .host .addresses }}{{ fail "external.host and external.addresses need external.enabled=true" }}{{ end -}}
{{- else if and .host .addresses -}}
  {{- fail "set either external.host or external.addresses, not both" -}}
{{- else if and (ne .type "LoadBalancer") (or .loadBalancerClass .loadBalancerSourceRanges) -}}
  {{- fail "external.loadBalancerClass and external.loadBalancerSourceRanges need external.type=LoadBalancer" -}}
{{- else if .addresses -}}
  {{- if lt (len .addresses) $replicas -}}
    {{- fail (printf "external.addresses has %d entries, but there are %d brokers" (len .addresses) $replicas) -}}
  {{- end -}}
{{- else if .host -}}
  {{- if and (not $isNodePort) (gt $replicas 1) (not (contains "{id}" .host)) -}}
    {{- fail "each broker needs its own address: write {id} in external.host, as in kafka-{id}.example.com" -}}
  {{- end -}}
{{- else if not $isNodePort -}}
  {{- fail (printf "external.type=%s needs external.host or external.addresses" .type) -}}
{{- else if or (gt $replicas 10) (mod .firstNodePort 10) -}}
  {{- fail (cat "without external.host, a broker's id is the last digit of its node port:"
    "external.firstNodePort must end in 0, and there can be at most 10 brokers") -}}
{{- else if $.Values.tls.enabled -}}
  {{- if not (or $.Values.tls.existingSecret $.Values.tls.certManager.extraNames) -}}
    {{- fail "the certificate needs the addresses of the nodes: set tls.certManager.extraNames, or external.host" -}}
  {{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "ailurus.checkTls" -}}
{{- with .Values.tls -}}
{{- if not .enabled -}}
  {{- if or .existingSecret .certManager.issuerName .requireClientCertificates -}}
    {{- fail "tls.existingSecret, tls.certManager and tls.requireClientCertificates need tls.enabled=true" -}}
  {{- end -}}
{{- else if eq (empty .existingSecret) (empty .certManager.issuerName) -}}
  {{- fail "tls.enabled needs either tls.existingSecret or tls.certManager.issuerName" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "ailurus.checkAuth" -}}
{{- with .Values.auth -}}
{{- if not .enabled -}}
  {{- if or .users .superUsers .admin.password .admin.existingSecret -}}
    {{- fail "auth.admin, auth.users and auth.superUsers need auth.enabled=true" -}}
  {{- end -}}
{{- else -}}
  {{- $authorization := .authorization -}}
  {{- if and .superUsers (not $authorization) }}{{ fail "auth.superUsers needs auth.authorization=true" }}{{ end -}}
  {{- if ne (trim .admin.password) .admin.password -}}
    {{- fail "auth.admin.password cannot begin or end with white space, which the broker would drop" -}}
  {{- end -}}
  {{- $seen := dict -}}
  {{- range prepend .users .admin -}}
    {{- if hasKey $seen .name }}{{ fail (printf "auth has the user %s twice" .name) }}{{ end -}}
    {{- $_ := set $seen .name true -}}
    {{- if eq (empty .password) (empty .existingSecret) -}}
      {{- fail (printf "in auth, the user %s needs either existingSecret or password" .name) -}}
    {{- end -}}
    {{- if and .acls (not $authorization) -}}
      {{- fail (printf "the ACLs of the user %s need auth.authorization=true" .name) -}}
    {{- end -}}
    {{- $user := .name -}}
    {{- range .acls -}}
      {{- if not (or .topics .groups .transactionalIds .cluster) -}}
        {{- fail (printf "an ACL of the user %s needs topics, groups, transactionalIds or cluster" $user) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "ailurus.checkMetrics" -}}
{{- $names := list -}}
{{- range .Values.auth.users }}{{ $names = append $names .name }}{{ end -}}
{{- with .Values.metrics -}}
{{- if and .serviceMonitor.user (not (has .serviceMonitor.user $names)) -}}
  {{- fail (printf "metrics.serviceMonitor.user is %s, which auth.users does not have" .serviceMonitor.user) -}}
{{- else if and .serviceMonitor.enabled (not (or .anonymous .serviceMonitor.user)) -}}
  {{- fail "Prometheus would be refused: set metrics.serviceMonitor.user, or metrics.anonymous=true" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
The annotations of the installed StatefulSet and its number of pods, as JSON. The object is empty
at an install and with `helm template`, so it must only serve for earlier errors and shortcuts.
*/}}
{{- define "ailurus.installed" -}}
{{- $facts := dict -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ailurus.fullname" .) -}}
  {{- $notes := .metadata.annotations | default dict -}}
  {{- if hasKey $notes "ailurus/replicas" -}}
    {{- $facts = set $notes "brokers" (max .spec.replicas (get $notes "ailurus/replicas" | atoi)) -}}
  {{- end -}}
{{- end -}}
{{- toJson $facts -}}
{{- end -}}

{{/* Refuses an upgrade that would fail halfway. */}}
{{- define "ailurus.checkUpgrade" -}}
{{- with include "ailurus.installed" . | fromJson -}}
  {{- if ne (get . "ailurus/storage") (toJson $.Values.storage) -}}
    {{- fail (cat "Kubernetes cannot change the volumes of a StatefulSet, which has the storage"
      (get . "ailurus/storage") "(see \"Enlarge the volumes\" in docs/operations/kubernetes.md)") -}}
  {{- end -}}
  {{- $steps := dict "off" 0 "accept" 1 "connect" 2 "require" 3 -}}
  {{- $from := get . "ailurus/cluster-tls" -}}
  {{- $to := include "ailurus.clusterTls" $ -}}
  {{- $distance := sub (get $steps $to) (get $steps $from) -}}
  {{- if and (gt (int .brokers) 1) (gt (mul $distance $distance) 1) -}}
    {{- fail (cat "TLS between brokers cannot go from" $from "to" $to "in one upgrade: the steps of"
      "tls.betweenBrokers are off (tls.enabled=false), accept, connect and require") -}}
  {{- end -}}
  {{- $isSameProtocol := eq (get . "ailurus/protocol") (include "ailurus.protocol" $) -}}
  {{- if and (gt (int .brokers) (int $.Values.replicas)) (not $isSameProtocol) -}}
    {{- fail "one upgrade cannot both remove brokers and change tls.enabled or auth.enabled: make two" -}}
  {{- end -}}
{{- end -}}
{{- end -}}
