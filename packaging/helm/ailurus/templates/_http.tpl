{{/*
The console, the schema registry, the HTTP proxy and the catalog of tables. `helm upgrade --reuse-values`
omits the defaults of values that the installed chart lacks, so each of them may be absent.
*/}}

{{/* Returns a text if the admin port has TLS. */}}
{{- define "ailurus.adminTls" -}}
{{ if (.Values.console).tls }}true{{ end }}
{{- end -}}

{{/* Returns a text if the hook needs credentials for the admin port. */}}
{{- define "ailurus.hookLogsIn" -}}
{{- $settings := dict -}}
{{- include "ailurus.flatten" (dict "from" .Values.config "into" $settings "prefix" "") -}}
{{- if or (include "ailurus.adminTls" .) (hasKey $settings "admin.anonymous.access") }}true{{ end -}}
{{- end -}}

{{/* Adds the settings of the HTTP ports to the map `into`. `root` has the values. */}}
{{- define "ailurus.httpSettings" -}}
{{- $values := .root.Values -}}
{{- range $name, $port := dict "registry" 8081 "proxy" 8082 "iceberg" 8181 -}}
  {{- if (index $values $name).enabled -}}
    {{- $defaults := dict (printf "%s.listener" $name) (printf "%s:%d" (include "ailurus.anyAddress" $.root) $port) -}}
    {{- if $values.tls.enabled -}}
      {{- $_ := set $defaults (printf "%s.tls.enable" $name) true -}}
    {{- end -}}
    {{- if $values.tls.requireClientCertificates -}}
      {{- /* The controller of an Ingress has no certificate, so its requests need a login. */ -}}
      {{- $hasIngress := not (empty ((index $values $name).ingress).host) -}}
      {{- if and $hasIngress (not $values.auth.enabled) -}}
        {{- fail (printf "with tls.requireClientCertificates, %s.ingress needs auth.enabled=true" $name) -}}
      {{- end -}}
      {{- $_ := set $defaults (printf "listener.name.%s.ssl.client.auth" $name) (ternary "requested" "required" $hasIngress) -}}
    {{- end -}}
    {{- /* The lines of `ailurus table connect` would otherwise name a pod. */ -}}
    {{- if and (eq $name "iceberg") (($values.iceberg).ingress).host -}}
      {{- $scheme := ternary "http" "https" (empty $values.iceberg.ingress.tlsSecret) -}}
      {{- $_ := set $defaults "iceberg.advertised.url" (printf "%s://%s" $scheme $values.iceberg.ingress.host) -}}
    {{- end -}}
    {{- range $key, $value := $defaults -}}
      {{- if not (hasKey $.into $key) }}{{ $_ := set $.into $key $value }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if include "ailurus.adminTls" .root }}{{ $_ := set .into "admin.tls.enable" true }}{{ end -}}
{{- end -}}

{{/*
The name, the port, the scheme and the Ingress of registry, proxy and catalog, as a JSON array. It
has those that listen beyond the loopback address, also if only `config` turns them on, unless such a
port lacks the TLS of the other ports.
*/}}
{{- define "ailurus.httpPorts" -}}
{{- $settings := dict -}}
{{- include "ailurus.flatten" (dict "from" .Values.config "into" $settings "prefix" "") -}}
{{- include "ailurus.httpSettings" (dict "root" . "into" $settings) -}}
{{- $ports := list -}}
{{- $taken := list 7092 9092 9644 (ternary 9094 0 .Values.external.enabled) -}}
{{- range $name := list "registry" "proxy" "iceberg" -}}
  {{- $address := get $settings (printf "%s.listener" $name) | toString | trim -}}
  {{- $port := regexFind "[0-9]+$" $address | atoi -}}
  {{- $ingress := (index $.Values $name).ingress | default dict -}}
  {{- $hasTls := eq (get $settings (printf "%s.tls.enable" $name) | toString | lower) "true" -}}
  {{- $isMeant := or (index $.Values $name).enabled $hasTls (not $.Values.tls.enabled) -}}
  {{- if and $port (has $port $taken) -}}
    {{- fail (printf "%s.listener cannot have the port %d, which another listener has" $name $port) -}}
  {{- end -}}
  {{- $taken = append $taken $port -}}
  {{- if and $port $isMeant (not (regexMatch "^(127\\.|localhost:|\\[::1\\])" $address)) -}}
    {{- $ports = append $ports (dict "name" $name "port" $port "scheme" (ternary "https" "http" $hasTls) "ingress" $ingress) -}}
  {{- else if $ingress.host -}}
    {{- fail (printf "%s.ingress needs %s.enabled=true" $name $name) -}}
  {{- end -}}
{{- end -}}
{{- toJson $ports -}}
{{- end -}}

{{/* The entries of "ailurus.httpPorts" that have an Ingress, and such an entry for the console. */}}
{{- define "ailurus.ingresses" -}}
{{- $console := dict "name" "console" "port" 9644 "ingress" ((.Values.console).ingress | default dict) -}}
{{- $_ := set $console "scheme" (ternary "http" "https" (empty (include "ailurus.adminTls" .))) -}}
{{- $found := list -}}
{{- $hosts := dict -}}
{{- range append (include "ailurus.httpPorts" . | fromJsonArray) $console -}}
  {{- if hasKey $hosts (.ingress.host | default "") -}}
    {{- fail (printf "%s.ingress and %s.ingress need different hosts" (get $hosts .ingress.host) .name) -}}
  {{- else if .ingress.host -}}
    {{- $_ := set $hosts .ingress.host .name -}}
    {{- $found = append $found . -}}
  {{- else if or .ingress.className .ingress.tlsSecret .ingress.annotations -}}
    {{- fail (printf "%s.ingress needs a host" .name) -}}
  {{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end -}}

{{- define "ailurus.checkConsole" -}}
{{- with .Values.console -}}
{{- if and .tls (not (and $.Values.tls.enabled $.Values.auth.enabled)) -}}
  {{- fail "console.tls needs tls.enabled=true and auth.enabled=true" -}}
{{- else if and (.ingress).host (ge (int .broker) (int $.Values.replicas)) -}}
  {{- fail (printf "console.broker is %d, but the last broker is %d" (int .broker) (sub $.Values.replicas 1)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
