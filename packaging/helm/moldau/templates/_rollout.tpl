{{/* Parts of the rollout pod and of the hooks, which share their scripts. */}}

{{/* The variables of scripts/secrets.sh, as JSON: lists of colon-separated entries. */}}
{{- define "moldau.sources" }}
{{- $name := include "moldau.fullname" . }}
{{- $pods := include "moldau.podDomain" . }}{{ $services := include "moldau.serviceDomain" . }}
{{- $hosts := list (printf "%s.%s" $name $services) }}{{ $outsideHosts := list }}
{{- range $id := until (int .Values.brokers) }}
{{- $hosts = append $hosts (printf "%s-%d.%s" $name $id $pods) }}
{{- with $.Values.external.host }}{{ $outsideHosts = append $outsideHosts (replace "{id}" (toString $id) .) }}{{ end }}
{{- end }}
{{- range until (int .Values.connect.workers) }}
{{- $hosts = concat $hosts (list (printf "%s-connect.%s" $name $services) (printf "%s-connect-%d.%s" $name . $pods)) }}
{{- end }}
{{- if .Values.console.enabled }}{{ $hosts = append $hosts (printf "%s-console.%s" $name $services) }}{{ end }}
{{- if (.Values.serve).enabled }}{{ $hosts = append $hosts (printf "%s-serve.%s" $name $services) }}{{ end }}
{{- $certificates := list (printf "node:%s:" (include "moldau.nodeSecret" .)) }}
{{- with .Values.external.tlsSecret }}
{{- $certificates = append $certificates (printf "external:%s:%s" . (uniq $outsideHosts | join ",")) }}
{{- else }}
{{- $hosts = concat $hosts $outsideHosts }}
{{- end }}
{{- if .Values.tls.enabled }}
{{- $certificates = append $certificates (printf "client:%s:%s" (include "moldau.tlsSecret" .) (uniq $hosts | join ",")) }}
{{- end }}
{{- with (.Values.auth.oauth).caSecret }}{{ $certificates = append $certificates (printf "oauth:%s:" .) }}{{ end }}

{{- $generated := print $name "-passwords" }}
{{- $admin := printf "admin:%s:admin" $generated }}
{{- with .Values.auth.adminSecret }}{{ $admin = printf "admin:%s:password" . }}{{ end }}
{{- $passwords := list }}
{{- if or .Values.connect.workers .Values.console.enabled (.Values.serve).enabled }}
{{- $passwords = list $admin }}
{{- range list "moldau-connect" "moldau-console" }}{{ $passwords = append $passwords (printf "%s:%s:%s" . $generated .) }}{{ end }}
{{- end }}
{{- with and .Values.console.enabled (.Values.console.oidc).secret }}
{{- $passwords = append $passwords (printf "oidc:%s:clientSecret" .) }}
{{- end }}

{{- $users := ternary (list $admin) list .Values.auth.enabled }}
{{- range .Values.auth.users }}{{ $users = append $users (printf "%s:%s:%s" .name .secret (.key | default "password")) }}{{ end }}
{{- dict "CERTIFICATES" $certificates "PASSWORDS" $passwords "USERS" $users | toJson }}
{{- end }}

{{/* A Role's rule that allows reading those Secrets, and the pods' Secret. */}}
{{- define "moldau.readSecretsRule" }}
{{- $names := list (print (include "moldau.fullname" .) "-active") }}
{{- $names = concat $names (include "moldau.generatedSecrets" . | splitList " ") }}
{{- range include "moldau.sources" . | fromJson }}
{{- range . }}{{ $names = append $names (index (splitList ":" .) 1) }}{{ end }}
{{- end -}}
- {apiGroups: [""], resources: [secrets], resourceNames: {{ uniq $names | toJson }}, verbs: [get]}
{{- end }}

{{- define "moldau.otherWorkloads" }}
{{- $name := include "moldau.fullname" . }}
{{- if .Values.connect.workers }} statefulsets/{{ $name }}-connect{{ end }}
{{- if .Values.console.enabled }} deployments/{{ $name }}-console{{ end }}
{{- if (.Values.serve).enabled }} deployments/{{ $name }}-serve{{ end }}
{{- if (.Values.mirror).enabled }} deployments/{{ $name }}-mirror{{ end }}
{{- end }}

{{/* Tells the rollout pod whether the StatefulSets are those of its own values. */}}
{{- define "moldau.revision" }}
{{- list (include "moldau.nodePod" (list . "broker")) (omit .Values "global") | toJson | sha256sum }}
{{- end }}

{{/* (required, config): leaves out the servers, and the properties that need the Secrets of the real pod. */}}
{{- define "moldau.propertiesToCheck" }}
{{- $checked := dict }}
{{- range $name, $value := last . }}
{{- if not (or (regexMatch `(^|\.)(bootstrap\.servers|security\.protocol|(ssl|sasl)\..*)$` $name) (regexMatch `\$\{|/etc/moldau/` (toString $value))) }}
{{- $_ := set $checked $name $value }}
{{- end }}
{{- end }}
{{- include "moldau.propertiesWithDefaults" (list (first .) $checked) }}
{{- end }}

{{/* (root, script): a container's keys up to the last common variable. */}}
{{- define "moldau.operatorContainer" }}
{{- $ := first . }}
{{- include "moldau.container" (list $ nil) }}
{{- $files := dict "server.properties" (print (include "moldau.serverProperties" (list $ "broker")) (include "moldau.brokerConfig" $))
      "node-client.properties" (include "moldau.nodeClientProperties" true) }}
{{- if not (include "moldau.isLive" $) }}
{{- range $part, $isEnabled := dict "broker" true "connect" $.Values.connect.workers "mirror" ($.Values.mirror).enabled }}
{{- if $isEnabled }}{{ $_ := set $files (print "checked." $part) (include (printf "moldau.%sConfig" $part) $) }}{{ end }}
{{- end }}
{{- end }}
{{- if $.Values.connect.workers }}
{{- $required := dict "bootstrap.servers" "localhost:9092" "listeners" "http://localhost:8083" "group.id" "check"
      "config.storage.topic" "configs" "offset.storage.topic" "offsets" "status.storage.topic" "status" }}
{{- $_ := set $files "connect.properties" (include "moldau.propertiesToCheck" (list $required $.Values.connect.config)) }}
{{- end }}
{{- if ($.Values.mirror).enabled }}
{{- $required := dict "source.bootstrap.servers" "localhost:9092" "destination.bootstrap.servers" "localhost:9092" }}
{{- $_ := set $files "mirror.properties" (include "moldau.propertiesToCheck" (list $required $.Values.mirror.config)) }}
{{- end }}
{{ include "moldau.command" (list (last .) $files) }}
env:
  {{- $name := include "moldau.fullname" $ }}
  {{- include "moldau.nodeToolEnv" $ | nindent 2 }}
  - {name: NAME, value: {{ quote $name }}}
  - {name: NAMESPACE, value: {{ quote $.Release.Namespace }}}
  - {name: POD_DOMAIN, value: {{ include "moldau.podDomain" $ | quote }}}
  - {name: GENERATED_SECRETS, value: {{ include "moldau.generatedSecrets" $ | quote }}}
  - {name: IS_RENDERED, value: {{ empty (include "moldau.isLive" $) | quote }}}
  - {name: BROKERS, value: {{ quote $.Values.brokers }}}
  - {name: THROTTLE, value: {{ toJson $.Values.drain.throttle | trimAll "\"" | quote }}}
  - name: MIN_INSYNC_REPLICAS
    value: {{ dig "min.insync.replicas" (include "moldau.defaultInSync" $) $.Values.config | quote }}
  - {name: OTHER_WORKLOADS, value: {{ include "moldau.otherWorkloads" $ | trim | quote }}}
  - {name: CLUSTER_ID, value: {{ quote $.Values.clusterId }}}
  - {name: VOTERS, value: {{ include "moldau.voters" $ | quote }}}
  {{- range $variable, $key := dict "STORED_CLUSTER_ID" "clusterId" "STORED_VOTERS" "voters" }}
  - {name: {{ $variable }}, valueFrom: {configMapKeyRef: {name: {{ $name }}-identity, key: {{ $key }}, optional: true}}}
  {{- end }}
  {{- range $variable, $entries := include "moldau.sources" $ | fromJson }}
  - {name: {{ $variable }}, value: {{ join " " $entries | quote }}}
  {{- end }}
{{- end }}

{{/* (root, suffix of the name, component, annotations, rules): a ServiceAccount with its Role. */}}
{{- define "moldau.account" }}
{{- $ := first . }}{{ $name := print (include "moldau.fullname" $) (index . 1) }}
{{- $metadata := include "moldau.metadata" (slice . 0 3) }}
{{- with index . 3 }}{{ $metadata = print $metadata "\nannotations: " (toJson .) }}{{ end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  {{- last . | trim | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
