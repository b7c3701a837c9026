{{/* (root, component): the template of the pods of the brokers or of the dedicated controllers. Each change restarts them. */}}
{{- define "moldau.nodePod" }}
{{- $component := last . }}{{ $isBroker := eq $component "broker" }}
{{- with $ = first . }}
{{- $name := include "moldau.fullname" . }}
{{- $selector := include "moldau.selector" (list . $component) | fromYaml }}
{{- $external := ternary .Values.external (dict "type" "None") $isBroker }}
{{- $hasRack := and $isBroker .Values.racks.nodeLabel }}
{{- $volumes := ternary (list "node" "checked" "tls-client" "tls-external" "oauth") (list "node" "checked") $isBroker }}
{{- $annotations := dict }}
{{- if .Values.metrics.annotations }}
{{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9464") }}
{{- end }}
metadata:
  {{- include "moldau.podMetadata" (list . $component $annotations) | nindent 2 }}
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
      whenUnsatisfiable: {{ ternary "ScheduleAnyway" "DoNotSchedule" $isBroker }}
      labelSelector:
        matchLabels: {{ toJson $selector }}
    {{- if not (include "moldau.isDedicated" $) }}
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
    {{- end }}
  {{- end }}
  {{- if $hasRack }}
  initContainers:
    - name: find-rack
      {{- include "moldau.container" (list . nil) | nindent 6 }}
      {{- include "moldau.command" (list (include "moldau.script" (list . "api" "rack")) dict) | nindent 6 }}
      env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: RACK_LABEL, value: {{ quote .Values.racks.nodeLabel }}}
      volumeMounts:
        {{- include "moldau.mounts" (list . "api") | nindent 8 }}
        - {name: rack, mountPath: /etc/moldau/rack}
  {{- end }}
  containers:
    - name: {{ $component }}
      {{- $resources := ternary .Values.resources (include "moldau.controllerValues" . | fromJson).resources $isBroker }}
      {{- include "moldau.container" (list . $resources) | nindent 6 }}
      {{- $properties := print (include "moldau.serverProperties" (list . $component)) (include "moldau.podConfig" (list . "broker")) }}
      {{- $files := dict "server.properties" $properties
            "node-client.properties" (include "moldau.nodeClientProperties" false) "ready.sh" (include "moldau.script" (list . "ready")) }}
      {{- include "moldau.command" (list (include "moldau.script" (list . "node")) $files) | nindent 6 }}
      env:
        - {name: COMPONENT, value: {{ $component }}}
        - {name: FIRST_NODE_ID, value: {{ ternary 0 (include "moldau.firstControllerId" .) $isBroker | quote }}}
        {{- $peers := list }}
        {{- range until (int (min 3 (int .Values.brokers))) }}
        {{- $peers = append $peers (printf "%s-%d.%s:9094" $name . (include "moldau.podDomain" $)) }}
        {{- end }}
        - {name: PEERS, value: {{ join "," $peers | quote }}}
        - {name: POD_IPS, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
        - {name: DNS_CACHE_SECONDS, value: {{ hasKey .Values "dnsCacheSeconds" | ternary .Values.dnsCacheSeconds 30 | quote }}}
        {{- include "moldau.serialEnv" . | nindent 8 }}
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
        {{- if $isBroker }}
        - {name: MOLDAU_COMMAND_CONFIG, value: /etc/moldau/config/node-client.properties}
        - {name: MOLDAU_BOOTSTRAP_SERVER, value: "$(POD_NAME).$(POD_DOMAIN):9094"}
        {{- else }}
        {{- include "moldau.nodeToolEnv" . | nindent 8 }}
        {{- end }}
      ports:
        - {name: controller, containerPort: 9093}
        {{- if $isBroker }}
        - {name: client, containerPort: 9092}
        - {name: internal, containerPort: 9094}
        {{- if (.Values.schemaRegistry).enabled }}
        - {name: registry, containerPort: 8081}
        {{- end }}
        {{- if (.Values.http).enabled }}
        - {name: produce, containerPort: 8082}
        {{- end }}
        {{- end }}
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
        {{- include "moldau.mounts" (prepend $volumes .) | nindent 8 }}
        - {name: config, mountPath: /mnt/shared/config, readOnly: true}
        - {name: data, mountPath: /var/lib/kafka/data}
        {{- if $hasRack }}
        - {name: rack, mountPath: /etc/moldau/rack, readOnly: true}
        {{- end }}
  volumes:
    {{- if $hasRack }}
    {{- $volumes = append $volumes "api" }}
    - {name: rack, emptyDir: {}}
    {{- end }}
    {{- include "moldau.volumes" (concat (list . $component) $volumes) | nindent 4 }}
{{- end }}
{{- end }}

{{/* dedicatedControllers as JSON, with the defaults that `helm upgrade --reuse-values` may lack. */}}
{{- define "moldau.controllerValues" }}
{{- $defaults := dict "resources" (dict "memory" "512Mi" "cpu" "100m" "cpuLimit" "") "storage" (dict "size" "5Gi" "className" "") }}
{{- mergeOverwrite $defaults (.Values.dedicatedControllers | default dict) | toJson }}
{{- end }}
