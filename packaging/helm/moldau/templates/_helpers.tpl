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

{{- define "moldau.protocol" }}
{{- if .Values.auth.enabled }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}

{{- define "moldau.scheme" }}{{ ternary "https" "http" .Values.tls.enabled }}{{ end }}

{{/* (root, port): the brokers that are controllers, which scaling never removes. */}}
{{- define "moldau.bootstrap" }}
{{- $ := first . }}{{ $port := last . }}
{{- range $id := until (int $.Values.controllers) }}
{{- if $id }},{{ end }}{{ include "moldau.fullname" $ }}-{{ $id }}.{{ include "moldau.podDomain" $ }}:{{ $port }}
{{- end }}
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
annotations: {{ merge (last .) $.Values.podAnnotations | toJson }}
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

{{/* Lets the tool act as a node, which is a super user. It needs the volumes config and node. */}}
{{- define "moldau.nodeToolEnv" -}}
- {name: MOLDAU_COMMAND_CONFIG, value: /etc/moldau/config/node-client.properties}
- {name: MOLDAU_BOOTSTRAP_SERVER, value: {{ include "moldau.bootstrap" (list . 9094) | quote }}}
{{- end }}

{{/* The volumes of the given names, each at /etc/moldau/NAME, and /tmp. */}}
{{- define "moldau.mounts" -}}
- {name: tmp, mountPath: /tmp}
{{- range . }}
- {name: {{ . }}, mountPath: /etc/moldau/{{ . }}, readOnly: true}
{{- end }}
{{- end }}

{{- define "moldau.volumes" -}}
- {name: tmp, emptyDir: {}}
- {name: config, configMap: {name: {{ include "moldau.fullname" . }}-config}}
- {name: node, secret: {secretName: {{ include "moldau.fullname" . }}-node-tls}}
{{- end }}

{{- define "moldau.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end }}

{{- define "moldau.tlsMount" -}}
{{- if .Values.tls.enabled -}}
- {name: tls, mountPath: /etc/moldau/tls/client, readOnly: true}
{{- end }}
{{- end }}

{{- define "moldau.tlsVolume" -}}
{{- if .Values.tls.enabled -}}
- name: tls
  secret:
    secretName: {{ include "moldau.tlsSecret" . | quote }}
    items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
{{- end }}
{{- end }}

{{/* A source of a projected volume. */}}
{{- define "moldau.adminPassword" -}}
{{- if .Values.auth.adminSecret -}}
- secret: {name: {{ quote .Values.auth.adminSecret }}, items: [{key: password, path: admin}]}
{{- else -}}
- secret: {name: {{ include "moldau.fullname" . }}-passwords, items: [{key: admin, path: admin}]}
{{- end }}
{{- end }}

{{/* (root, generated users) */}}
{{- define "moldau.passwordsVolume" -}}
{{- $ := first . -}}
- name: passwords
  projected:
    sources:
      {{- include "moldau.adminPassword" $ | nindent 6 }}
      {{- range rest . }}
      - secret: {name: {{ include "moldau.fullname" $ }}-passwords, items: [{key: {{ . }}, path: {{ . }}}]}
      {{- end }}
{{- end }}

{{/* (root, user) */}}
{{- define "moldau.createUser" -}}
{{- $ := first . -}}
{{- if $.Values.auth.enabled -}}
initContainers:
  - name: create-user
    {{- include "moldau.container" (list $ nil) | nindent 4 }}
    command: [bash, /etc/moldau/config/user.sh, {{ last . }}]
    env:
      {{- include "moldau.nodeToolEnv" $ | nindent 6 }}
    volumeMounts:
      {{- include "moldau.mounts" (list "config" "node" "passwords") | nindent 6 }}
{{- end }}
{{- end }}

{{/* (root, names of scripts) */}}
{{- define "moldau.script" -}}
{{- $ := first . -}}
{{- range prepend (rest .) "common" }}{{ $.Files.Get (printf "scripts/%s.sh" .) }}
{{ end }}
{{- end }}
