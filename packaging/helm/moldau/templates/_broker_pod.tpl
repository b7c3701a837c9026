{{/* The template of the brokers' pods. Each change of it restarts them. */}}
{{- define "moldau.brokerPod" }}
{{- $name := include "moldau.fullname" . }}
{{- $selector := include "moldau.selector" (list . "broker") | fromYaml }}
{{- $external := .Values.external }}
{{- $annotations := dict "checksum/config" (include "moldau.serverProperties" . | sha256sum) }}
{{- if .Values.metrics.annotations }}
{{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9464") }}
{{- end }}
metadata:
  {{- include "moldau.podMetadata" (list . "broker" $annotations) | nindent 2 }}
spec:
  {{- include "moldau.podSpec" . | nindent 2 }}
  serviceAccountName: {{ $name }}-broker
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  affinity:
    podAntiAffinity:
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
      {{- if .Values.oneBrokerPerNode }}
      requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
      {{- end }}
  {{- with .Values.racks.nodeLabel }}
  topologySpreadConstraints:
    - topologyKey: {{ quote . }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{ toJson $selector }}
    # An even spread of all brokers could still put most controllers into one rack.
    - topologyKey: {{ quote . }}
      maxSkew: 1
      whenUnsatisfiable: DoNotSchedule
      labelSelector:
        matchExpressions:
          - key: statefulset.kubernetes.io/pod-name
            operator: In
            values:
              {{- range until (int $.Values.controllers) }}
              - {{ $name }}-{{ . }}
              {{- end }}
  initContainers:
    - name: find-rack
      {{- include "moldau.container" (list $ nil) | nindent 6 }}
      command: [bash, /etc/moldau/config/rack.sh]
      env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: RACK_LABEL, value: {{ quote . }}}
      volumeMounts:
        {{- include "moldau.mounts" (list "config" "api") | nindent 8 }}
        - {name: rack, mountPath: /etc/moldau/rack}
  {{- end }}
  containers:
    - name: broker
      {{- include "moldau.container" (list . .Values.resources) | nindent 6 }}
      command: [bash, /etc/moldau/config/broker.sh]
      env:
        {{- include "moldau.podNameEnv" . | nindent 8 }}
        - {name: CLUSTER_ID, valueFrom: {configMapKeyRef: {name: {{ $name }}-identity, key: clusterId}}}
        - name: KAFKA_CONTROLLER_QUORUM_VOTERS
          valueFrom: {configMapKeyRef: {name: {{ $name }}-identity, key: voters}}
        {{- if $external.host }}
        - {name: EXTERNAL_HOST, value: {{ quote $external.host }}}
        {{- else if eq $external.type "NodePort" }}
        - {name: EXTERNAL_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        {{- end }}
        {{- if eq $external.type "NodePort" }}
        - {name: FIRST_NODE_PORT, value: {{ quote $external.firstNodePort }}}
        {{- end }}
        # For the readiness probe and `kubectl exec`.
        - {name: MOLDAU_COMMAND_CONFIG, value: /etc/moldau/config/node-client.properties}
        - {name: MOLDAU_BOOTSTRAP_SERVER, value: "$(POD_NAME).$(POD_DOMAIN):9094"}
      ports:
        - {name: client, containerPort: 9092}
        - {name: controller, containerPort: 9093}
        - {name: internal, containerPort: 9094}
        {{- if ne $external.type "None" }}
        - {name: external, containerPort: 9095}
        {{- end }}
        - {name: metrics, containerPort: 9464}
      # Recovering large logs may take long, and a restart would only begin again: allow six hours.
      startupProbe:
        httpGet: {path: /healthz, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 10800
      livenessProbe:
        httpGet: {path: /healthz, port: metrics}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        exec: {command: [bash, /etc/moldau/config/ready.sh]}
        periodSeconds: 5
        timeoutSeconds: 30
      volumeMounts:
        {{- include "moldau.mounts" (list "config" "node") | nindent 8 }}
        - {name: config, mountPath: /mnt/shared/config, readOnly: true}
        - {name: data, mountPath: /var/lib/kafka/data}
        {{- include "moldau.tlsMount" . | nindent 8 }}
        {{- if $external.tlsSecret }}
        - {name: external-tls, mountPath: /etc/moldau/tls/external, readOnly: true}
        {{- end }}
        {{- if .Values.racks.nodeLabel }}
        - {name: rack, mountPath: /etc/moldau/rack, readOnly: true}
        {{- end }}
  volumes:
    {{- include "moldau.volumes" . | nindent 4 }}
    {{- include "moldau.tlsVolume" . | nindent 4 }}
    {{- with $external.tlsSecret }}
    - name: external-tls
      secret:
        secretName: {{ quote . }}
        items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
    {{- end }}
    {{- if .Values.racks.nodeLabel }}
    - {name: rack, emptyDir: {}}
    {{- include "moldau.apiVolume" . | nindent 4 }}
    {{- end }}
{{- end }}
