{{- define "moldau.rolloutRules" }}
{{- $name := include "moldau.fullname" . }}
{{- $pods := list }}
{{- range until (int .Values.brokers) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{- if include "moldau.isDedicated" . }}
{{- range until (int .Values.controllers) }}{{ $pods = append $pods (printf "%s-controller-%d" $name .) }}{{ end }}
{{- end }}
{{ include "moldau.readSecretsRule" . }}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-active], verbs: [patch]}
- apiGroups: [""]
  resources: [secrets]
  resourceNames: {{ include "moldau.generatedSecrets" . | splitList " " | toJson }}
  verbs: [create, patch]
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
- {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
- apiGroups: [apps]
  resources: [statefulsets, statefulsets/scale]
  resourceNames: [{{ quote $name }}, {{ $name }}-controller, {{ $name }}-connect]
  verbs: [get, patch]
- {apiGroups: [apps], resources: [deployments], resourceNames: [{{ $name }}-console, {{ $name }}-serve, {{ $name }}-mirror], verbs: [get, patch]}
{{- end }}

{{- $name := include "moldau.fullname" . }}
{{- $isLive := include "moldau.isLive" . }}
{{- include "moldau.account" (list . "-rollout" "rollout" dict (include "moldau.rolloutRules" .)) }}
---
# The rollout pod fills this Secret with the certificates and passwords that the other pods use.
apiVersion: v1
kind: Secret
metadata:
  {{- include "moldau.metadata" (list . "-active" "rollout") | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "moldau.metadata" (list . "-rollout" "rollout") | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  # No deadline: the pod is ready only when a rollout or a drain has ended.
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels: {{ include "moldau.selector" (list . "rollout") | fromYaml | toJson }}
  template:
    metadata:
      {{- /* Each upgrade gets a new pod, so that --wait also awaits a replaced Secret. */}}
      {{- $annotations := empty $isLive | ternary dict (dict "moldau/release-revision" (toString .Release.Revision)) }}
      {{- include "moldau.podMetadata" (list . "rollout" $annotations) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" . | nindent 6 }}
      serviceAccountName: {{ $name }}-rollout
      terminationGracePeriodSeconds: 10
      containers:
        - name: rollout
          {{- $script := include "moldau.script" (list . "api" "logins" "check" "secrets" "generate" "cluster" "restarts" "rotation" "rollout") }}
          {{- include "moldau.operatorContainer" (list . $script) | nindent 10 }}
            - {name: REVISION, value: {{ include "moldau.revision" . | quote }}}
            - {name: ALLOW_BLOCKED_WRITES, value: {{ .Values.allowBlockedWrites | default false | quote }}}
            {{- $sets := printf "%s:broker:0:%d" $name (int .Values.brokers) }}
            {{- if include "moldau.isDedicated" . }}
            {{- $sets = printf "%s-controller:controller:%s:%d %s" $name (include "moldau.firstControllerId" .) (int .Values.controllers) $sets }}
            {{- end }}
            - {name: NODE_SETS, value: {{ quote $sets }}}
          readinessProbe:
            exec: {command: [sh, -c, "cat /dev/shm/status && test ! -s /dev/shm/status"]}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 1
          volumeMounts:
            {{- include "moldau.mounts" (list . "api") | nindent 12 }}
      volumes:
        {{- include "moldau.volumes" (list . "rollout" "api") | nindent 8 }}
