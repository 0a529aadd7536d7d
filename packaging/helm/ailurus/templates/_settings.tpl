{{/* The security protocol of the listeners for clients. */}}
{{- define "ailurus.protocol" -}}
{{ ternary "SASL_" "" .Values.auth.enabled }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end -}}

{{- define "ailurus.anyAddress" -}}
{{ ternary "[::]" "0.0.0.0" .Values.ipv6 }}
{{- end -}}

{{- define "ailurus.clusterTls" -}}
{{ ternary .Values.tls.betweenBrokers "off" .Values.tls.enabled }}
{{- end -}}

{{/*
Copies the map `from` to the map `into`, and joins the keys of nested maps with dots.
`--set config.num.partitions=6` produces such maps.
*/}}
{{- define "ailurus.flatten" -}}
{{- range $key, $value := .from -}}
  {{- $name := printf "%s%s" $.prefix $key -}}
  {{- if kindIs "map" $value -}}
    {{- include "ailurus.flatten" (dict "from" $value "into" $.into "prefix" (printf "%s." $name)) -}}
  {{- else if hasKey $.into $name -}}
    {{- fail (printf "config has %s twice, with dots in its key and as nested keys: write it in one way" $name) -}}
  {{- else if and (kindIs "float64" $value) (ge (maxf $value (mulf $value -1)) 9007199254740992.0) -}}
    {{- fail (printf "Helm rounds a number as large as that of %s in config: write it in quotes" $name) -}}
  {{- else if not (kindIs "invalid" $value) -}}
    {{- $_ := set $.into $name $value -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
The configuration file, which all brokers share. The seeds are the first three pods, so the file is
the same for any number of brokers from three on, and scaling restarts no broker.
*/}}
{{- define "ailurus.configFile" -}}
{{- $name := include "ailurus.fullname" . -}}
{{- $seeds := list -}}
{{- range until (min 3 .Values.replicas | int) -}}
  {{- $seeds = append $seeds (printf "%s-%d.%s:7092" $name . (include "ailurus.brokersDomain" $)) -}}
{{- end -}}
{{- $ports := dict "INTERNAL" 9092 -}}
{{- if .Values.external.enabled }}{{ $_ := set $ports "EXTERNAL" 9094 }}{{ end -}}
{{- $settings := dict -}}
{{- include "ailurus.flatten" (dict "from" .Values.config "into" $settings "prefix" "") -}}
{{- include "ailurus.checkSettings" $settings -}}
{{- include "ailurus.checkNames" (dict "root" . "settings" $settings) -}}
{{- if hasKey $settings "admin.anonymous.access" -}}
  {{- if or .Values.metrics.anonymous (ne (get $settings "admin.anonymous.access" | toString) "none") -}}
    {{- fail "config can set admin.anonymous.access only to none, and then without metrics.anonymous" -}}
  {{- else if not .Values.auth.enabled -}}
    {{- fail "admin.anonymous.access=none needs auth.enabled=true, because the hook of a pod must log in" -}}
  {{- end -}}
{{- end -}}
{{- if and ((.Values.console).ingress).host (not .Values.auth.enabled) -}}
  {{- if ne (get $settings "console.anonymous.access" | toString) "all" -}}
    {{- fail "nobody could use console.ingress: set auth.enabled=true, or console.anonymous.access=all in config" -}}
  {{- end -}}
{{- end -}}
{{- include "ailurus.httpSettings" (dict "root" . "into" $settings) -}}
{{- if and .Values.racks.enabled (hasKey $settings "broker.rack") -}}
  {{- fail "config cannot set broker.rack: with racks.enabled, the rack is a label of the node" -}}
{{- end -}}
{{- $listeners := list -}}
{{- $protocols := list -}}
{{- range keys $ports | sortAlpha | reverse -}}
  {{- $listeners = append $listeners (printf "%s://:%d" . (get $ports .)) -}}
  {{- $protocols = append $protocols (printf "%s:%s" . (include "ailurus.protocol" $)) -}}
  {{- if $.Values.tls.requireClientCertificates -}}
    {{- $_ := set $settings (printf "listener.name.%s.ssl.client.auth" (lower .)) "required" -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $settings "listeners" $listeners -}}
{{- $_ := set $settings "listener.security.protocol.map" $protocols -}}
{{- $_ := set $settings "cluster.listener" (printf "%s:7092" (include "ailurus.anyAddress" .)) -}}
{{- $_ := set $settings "cluster.seeds" $seeds -}}
{{- if .Values.metrics.anonymous }}{{ $_ := set $settings "admin.anonymous.access" "all" }}{{ end -}}
{{- if .Values.tls.enabled -}}
  {{- $_ := set $settings "ssl.keystore.location" "/etc/ailurus/tls/tls.crt" -}}
  {{- $_ := set $settings "ssl.keystore.key.location" "/etc/ailurus/tls/tls.key" -}}
  {{- $_ := set $settings "ssl.truststore.location" "/etc/ailurus/tls/ca.crt" -}}
  {{- $_ := set $settings "cluster.ssl.mode" .Values.tls.betweenBrokers -}}
{{- end -}}
{{- with .Values.auth -}}
  {{- if .enabled }}{{ $_ := set $settings "sasl.bootstrap.user" .admin.name }}{{ end -}}
  {{- if and .enabled .authorization -}}
    {{- $_ := set $settings "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
    {{- $_ := set $settings "super.users" (prepend .superUsers (printf "User:%s" .admin.name)) -}}
  {{- end -}}
{{- end -}}
{{- /* JSON's strings, numbers and arrays are valid TOML, except for the character DEL. */ -}}
{{- range $key, $value := $settings -}}
{{ toRawJson $key }} = {{ toRawJson $value | replace "\x7f" "\\u007f" }}
{{ end -}}
{{- end -}}

{{/*
The external HOST:PORT of each broker, as a JSON array. It is empty if brokers advertise the
addresses of their nodes, which only the pods know.
*/}}
{{- define "ailurus.externalAddresses" -}}
{{- $addresses := list -}}
{{- with .Values.external -}}
  {{- if and .enabled .addresses -}}
    {{- $addresses = .addresses -}}
  {{- else if and .enabled .host -}}
    {{- $external := . -}}
    {{- range until (int $.Values.replicas) -}}
      {{- $port := ternary (add $external.firstNodePort .) $external.port (eq $external.type "NodePort") -}}
      {{- $addresses = append $addresses (printf "%s:%d" (replace "{id}" (toString .) $external.host) (int $port)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- toJson $addresses -}}
{{- end -}}
