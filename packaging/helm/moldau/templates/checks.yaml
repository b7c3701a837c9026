{{- /* Rules that concern several values. values.schema.json has those for single values. */}}
{{- $external := .Values.external }}

{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" .Release.Name) }}
{{- fail "The release's name must begin with a letter, and have at most 40 letters, digits and hyphens." }}
{{- end }}
{{- if lt (int .Values.brokers) (int .Values.controllers) }}
{{- fail (printf "brokers can't be less than controllers (%v): the first brokers are the controller quorum." .Values.controllers) }}
{{- end }}
{{- range $name, $value := .Values.config }}
{{- if and (regexMatch "(replication\\.factor|min\\.insync\\.replicas|min\\.isr)$" $name) (gt (int $value) (int $.Values.brokers)) }}
{{- fail (printf "config: %s is more than the number of brokers." $name) }}
{{- end }}
{{- end }}

{{- if and (not .Values.tls.enabled) (or .Values.tls.secret $external.tlsSecret) }}
{{- fail "tls.secret and external.tlsSecret need tls.enabled." }}
{{- end }}
{{- if and (not .Values.auth.enabled) (or .Values.auth.users .Values.auth.superUsers) }}
{{- fail "auth.users and auth.superUsers need auth.enabled." }}
{{- end }}
{{- $names := include "moldau.userNames" . | splitList " " }}
{{- if ne (len $names) (len (uniq $names)) }}
{{- fail "auth.users names a user twice." }}
{{- end }}

{{- if and $external.sourceRanges (ne $external.type "LoadBalancer") }}
{{- fail "external.sourceRanges needs external.type LoadBalancer." }}
{{- end }}
{{- if eq $external.type "None" }}
{{- if or $external.host $external.tlsSecret $external.annotations }}
{{- fail "external.host, external.tlsSecret and external.annotations need an external.type." }}
{{- end }}
{{- else }}
{{- if not (or (and .Values.tls.enabled .Values.auth.enabled) $external.allowInsecure) }}
{{- fail "Outside access needs tls.enabled and auth.enabled, or else external.allowInsecure." }}
{{- end }}
{{- if and .Values.tls.enabled (not (or .Values.tls.secret $external.tlsSecret)) }}
{{- fail "Outside access needs external.tlsSecret or tls.secret: the generated certificate has no outside names." }}
{{- end }}
{{- if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) }}
{{- fail "A LoadBalancer needs an external.host with {id}, such as kafka-{id}.example.org." }}
{{- end }}
{{- end }}
