{{- /* `helm upgrade --reuse-values` from an earlier chart has no such key. */}}
{{- if (.Values.mirror).enabled }}
{{- if not (get .Values.mirror.config "source.bootstrap.servers") }}
{{- fail "mirror.config needs source.bootstrap.servers." }}
{{- end }}
{{- range $property, $value := .Values.mirror.config }}
{{- if regexMatch `^(destination\..*|metrics\.listener|source\.config\.providers.*)$` $property }}
{{- fail (printf "mirror.config: %s can't be set, because the chart manages it." $property) }}
{{- end }}
{{- end }}
{{- $_ := include "moldau.checkedQuantity" (list "mirror.resources.memory" .Values.mirror.resources.memory "128Mi") }}
{{- $selector := include "moldau.selector" (list . "mirror") | fromYaml }}
{{- $annotations := dict }}
{{- if .Values.metrics.annotations }}
{{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9465") }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "moldau.metadata" (list . "-mirror" "mirror") | nindent 2 }}
spec:
  replicas: 1
  # A second mirror would end the first.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      {{- include "moldau.podMetadata" (list . "mirror" $annotations) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" . | nindent 6 }}
      containers:
        - name: mirror
          {{- include "moldau.container" (list . .Values.mirror.resources) | nindent 10 }}
          {{- $files := dict "mirror.properties" (include "moldau.mirrorProperties" .) }}
          {{- include "moldau.command" (list (include "moldau.script" (list . "mirror")) $files) | nindent 10 }}
          env:
            {{- include "moldau.serialEnv" . | nindent 12 }}
          ports:
            - {name: metrics, containerPort: 9465}
          # The port opens once the mirror has reached both clusters.
          readinessProbe:
            tcpSocket: {port: metrics}
            periodSeconds: 5
          volumeMounts:
            {{- include "moldau.mounts" (list . "node" "checked") | nindent 12 }}
            {{- range $index, $secret := .Values.mirror.secrets }}
            - {name: secret-{{ $index }}, mountPath: /etc/moldau/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
      volumes:
        {{- include "moldau.volumes" (list . "mirror" "node" "checked") | nindent 8 }}
        {{- range $index, $secret := .Values.mirror.secrets }}
        - {name: secret-{{ $index }}, secret: {secretName: {{ quote $secret }}}}
        {{- end }}
{{- if .Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "moldau.metadata" (list . "-mirror" "mirror") | nindent 2 }}
    {{- with .Values.metrics.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{ toJson $selector }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: moldau-{{ .Release.Namespace }}-{{ include "moldau.fullname" . }}-mirror}
{{- end }}
{{- end }}
