{{- $name := include "moldau.fullname" . }}
{{- $selector := include "moldau.selector" (list . "broker") | fromYaml }}
{{- $pod := include "moldau.brokerPod" . | trim }}
{{- $checksum := fromYaml $pod | toJson | sha256sum }}
{{- include "moldau.checkRollout" (list . $checksum) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "moldau.metadata" (list . "" "broker") | nindent 2 }}
  annotations:
    # Lets an upgrade recognise this cluster under another name.
    moldau/templates: {{ quote .Template.BasePath }}
    # Tells an upgrade whether it restarts the brokers.
    moldau/pod-checksum: {{ quote $checksum }}
spec:
  replicas: {{ .Values.brokers }}
  serviceName: {{ $name }}-pods
  # No broker is ready before a majority of the controllers runs. Updates still restart one broker at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ toJson .Values.storage.size }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "moldau.metadata" (list . "" "broker") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $selector }}
{{- if .Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "moldau.metadata" (list . "" "broker") | nindent 2 }}
    {{- with .Values.metrics.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{ toJson $selector }}
  podMetricsEndpoints:
    - port: metrics
      # The alert rules expect one job for each cluster, with a name that begins with moldau.
      relabelings: [{action: replace, targetLabel: job, replacement: moldau-{{ .Release.Namespace }}-{{ $name }}}]
{{- end }}
