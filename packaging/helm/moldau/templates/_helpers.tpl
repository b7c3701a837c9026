{{/* Names, and parts that several pods share. Templates that take a list get the root context first. */}}

{{/* In a subchart, .Chart.Name is the alias, which may have capitals and underscores. */}}
{{- define "moldau.name" }}{{ .Values.nameOverride | default (lower .Chart.Name | replace "_" "-") }}{{ end }}

{{/* The beginning of every object's name. A subchart leaves the release's bare name to its parent. */}}
{{- define "moldau.fullname" }}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else if and .Chart.IsRoot (not .Values.nameOverride) }}{{ .Release.Name }}
{{- else }}{{ .Release.Name }}-{{ include "moldau.name" . }}
{{- end }}
{{- end }}

{{- define "moldau.serviceDomain" }}{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}{{ end }}

{{- define "moldau.podDomain" }}{{ include "moldau.fullname" . }}-pods.{{ include "moldau.serviceDomain" . }}{{ end }}

{{- define "moldau.tlsSecret" }}{{ .Values.tls.secret | default (print (include "moldau.fullname" .) "-tls") }}{{ end }}

{{- define "moldau.nodeSecret" }}
{{- (.Values.nodeTls).secret | default (print (include "moldau.fullname" .) "-node-tls") }}
{{- end }}

{{- define "moldau.protocol" }}
{{- if .Values.auth.enabled }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}

{{- define "moldau.scheme" }}{{ ternary "https" "http" .Values.tls.enabled }}{{ end }}

{{/*
Prints "true" if Helm can read the cluster, and nothing for `helm template` and Argo CD. The live list has a kind even if
it is empty.
*/}}
{{- define "moldau.isLive" }}{{ if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end }}{{ end }}

{{/* `helm upgrade --reuse-values` leaves out the values that the release's first chart lacked, hence the parentheses. */}}
{{- define "moldau.isDedicated" }}{{ if (.Values.dedicatedControllers).enabled }}true{{ end }}{{ end }}

{{/* Brokers have the ids below this. */}}
{{- define "moldau.firstControllerId" }}1000{{ end }}

{{/* The number of brokers that scaling never removes. */}}
{{- define "moldau.fixedBrokers" }}
{{- if include "moldau.isDedicated" . }}{{ min 3 (int .Values.controllers) }}{{ else }}{{ .Values.controllers }}{{ end }}
{{- end }}

{{/* (root, port) */}}
{{- define "moldau.bootstrap" }}
{{- $ := first . }}{{ $port := last . }}
{{- range $id := until (include "moldau.fixedBrokers" $ | int) }}
{{- if $id }},{{ end }}{{ include "moldau.fullname" $ }}-{{ $id }}.{{ include "moldau.podDomain" $ }}:{{ $port }}
{{- end }}
{{- end }}

{{- define "moldau.voters" }}
{{- $set := include "moldau.fullname" . }}{{ $firstId := 0 }}
{{- if include "moldau.isDedicated" . }}
{{- $set = print $set "-controller" }}{{ $firstId = include "moldau.firstControllerId" . }}
{{- end }}
{{- range $ordinal := until (int .Values.controllers) }}
{{- if $ordinal }},{{ end }}{{ add $firstId $ordinal }}@{{ $set }}-{{ $ordinal }}.{{ include "moldau.podDomain" $ }}:9093
{{- end }}
{{- end }}

{{/* The names of the Secrets that the rollout pod creates, separated by spaces. */}}
{{- define "moldau.generatedSecrets" }}
{{- $name := include "moldau.fullname" . }}{{ $name }}-passwords
{{- if not (.Values.nodeTls).secret }} {{ $name }}-node-tls{{ end }}
{{- if and .Values.tls.enabled (not .Values.tls.secret) }} {{ $name }}-tls{{ end }}
{{- end }}

{{/* Two clusters of one release may share the first two labels. */}}
{{- define "moldau.clusterSelector" -}}
app.kubernetes.io/name: {{ include "moldau.name" . | quote }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
moldau/cluster: {{ include "moldau.fullname" . | quote }}
{{- end }}

{{/* (root, component) */}}
{{- define "moldau.selector" -}}
{{ include "moldau.clusterSelector" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* (root, suffix of the name, component) */}}
{{- define "moldau.metadata" -}}
{{- $ := first . -}}
name: {{ print (include "moldau.fullname" $) (index . 1) | quote }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "moldau.selector" (list $ (last .)) | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{/* (root, component, annotations) */}}
{{- define "moldau.podMetadata" -}}
{{- $ := first . -}}
labels:
  {{- include "moldau.selector" (list $ (index . 1)) | nindent 2 }}
  {{- with $.Values.podLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with merge (last .) $.Values.podAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "moldau.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  {{- with .Values.runAsUser }}
  runAsUser: {{ int64 . }}
  {{- end }}
  {{- if not (kindIs "invalid" .Values.fsGroup) }}
  fsGroup: {{ int64 .Values.fsGroup }}
  fsGroupChangePolicy: OnRootMismatch
  {{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $name := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $name }}
{{ $name }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* (root, resources): without resources, those of a short script. */}}
{{- define "moldau.container" -}}
{{- $ := first . }}{{ $resources := last . | default (dict "memory" "256Mi" "cpu" "50m") -}}
image: {{ print $.Values.image.repository ":" $.Values.image.tag | quote }}
imagePullPolicy: {{ $.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources:
  requests: {memory: {{ toJson $resources.memory }}, cpu: {{ quote $resources.cpu }}}
  limits:
    memory: {{ toJson $resources.memory }}
    {{- with $resources.cpuLimit }}
    cpu: {{ quote . }}
    {{- end }}
{{- end }}

{{- define "moldau.podNameEnv" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_DOMAIN, value: {{ include "moldau.podDomain" . | quote }}}
{{- end }}

{{/* The rollout pod sets this annotation when a Secret has changed. */}}
{{- define "moldau.serialEnv" -}}
- {name: SECRETS_SERIAL, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['moldau/secrets']"}}}
{{- end }}

{{/* Lets the tool act as a node, which is a super user. It needs the file node-client.properties. */}}
{{- define "moldau.nodeToolEnv" -}}
- {name: MOLDAU_COMMAND_CONFIG, value: /etc/moldau/config/node-client.properties}
- {name: MOLDAU_BOOTSTRAP_SERVER, value: {{ include "moldau.bootstrap" (list . 9094) | quote }}}
{{- end }}

{{/* (root, names of scripts) */}}
{{- define "moldau.script" -}}
{{- $ := first . -}}
{{- range prepend (rest .) "common" }}{{ $.Files.Get (printf "scripts/%s.sh" .) }}
{{ end }}
{{- end }}

{{/*
(script, files by name): writes the files into /etc/moldau/config, and runs the script. They are a part of the pod, so that
it keeps them until it is replaced: a ConfigMap would change under a container that restarts. $$ stands for $.
*/}}
{{- define "moldau.command" -}}
command:
  - bash
  - -ec
  - cd /etc/moldau/config; while (($$#)); do printf %s "$$2" >"$$1"; shift 2; done; cd "$$OLDPWD"; exec bash /etc/moldau/config/start.sh
  - bash
  {{- range $name, $text := set (last .) "start.sh" (first .) }}
  - {{ $name }}
  - |
    {{- trim $text | replace "$" "$$" | nindent 4 }}
  {{- end }}
{{- end }}

{{/* (root, user) */}}
{{- define "moldau.createUser" -}}
{{- $ := first . -}}
{{- if $.Values.auth.enabled -}}
initContainers:
  - name: create-user
    {{- include "moldau.container" (list $ nil) | nindent 4 }}
    {{- $files := dict "node-client.properties" (include "moldau.nodeClientProperties" false) }}
    {{- include "moldau.command" (list (include "moldau.script" (list $ "logins" "user")) $files) | nindent 4 }}
    env:
      - {name: USER_NAME, value: {{ last . }}}
      {{- include "moldau.serialEnv" $ | nindent 6 }}
      {{- include "moldau.nodeToolEnv" $ | nindent 6 }}
    volumeMounts:
      {{- include "moldau.mounts" (list $ "node" "passwords") | nindent 6 }}
{{- end }}
{{- end }}
