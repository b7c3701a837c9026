{{- $name := include "moldau.fullname" . }}
{{- $components := empty (include "moldau.isDedicated" .) | ternary (list "broker") (list "broker" "controller") }}
{{- range $component := $components }}
{{- $isBroker := eq $component "broker" }}
{{- $metadata := include "moldau.metadata" (list $ (ternary "" "-controller" $isBroker) $component) }}
{{- $selector := include "moldau.selector" (list $ $component) | fromYaml }}
{{- $storage := ternary $.Values.storage (include "moldau.controllerValues" $ | fromJson).storage $isBroker }}
{{- $current := lookup "apps/v1" "StatefulSet" $.Release.Namespace (fromYaml $metadata).name }}
{{- if eq (dig "spec" "updateStrategy" "type" "" $current) "RollingUpdate" }}
{{- fail "This release runs the chart 0.5. Upgrade it to the chart 0.8 first." }}
{{- end }}
{{- range dig "spec" "volumeClaimTemplates" list $current }}
{{- $size := toString .spec.resources.requests.storage }}
{{- if or (ne (.spec.storageClassName | default "") $storage.className)
      (ne (include "moldau.quantity" $size | float64 | ceil) (include "moldau.quantity" (toString $storage.size) | float64 | ceil)) }}
{{- fail (printf "The storage of %s can't be changed: its size was %s. Enlarge the claims instead." $current.metadata.name $size) }}
{{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- $metadata | nindent 2 }}
  annotations:
    moldau/revision: {{ include "moldau.revision" $ | quote }}
    {{- if $isBroker }}
    # Lets an upgrade recognise this cluster under another name.
    moldau/templates: {{ quote $.Template.BasePath }}
    {{- end }}
spec:
  {{- if not $isBroker }}
  replicas: {{ $.Values.controllers }}
  {{- else if include "moldau.isLive" $ }}
  replicas: {{ $.Values.brokers }}
  {{- else }}
  # The rollout pod sets the replicas, so that it can drain a broker before its pod is removed.
  {{- end }}
  serviceName: {{ $name }}-pods
  # No node is ready before a majority of the controllers runs.
  podManagementPolicy: Parallel
  # The rollout pod replaces the pods.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    {{- include "moldau.nodePod" (list $ $component) | trim | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ toJson $storage.size }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $selector }}
{{- if $.Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- $metadata | nindent 2 }}
    {{- with $.Values.metrics.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{ toJson $selector }}
  podMetricsEndpoints:
    - port: metrics
      # The alert rules expect one job for each cluster, with a name that begins with moldau.
      relabelings: [{action: replace, targetLabel: job, replacement: moldau-{{ $.Release.Namespace }}-{{ $name }}}]
{{- end }}
{{- end }}
