{{- if .Values.connect.workers }}
{{- $selector := include "moldau.selector" (list . "connect") | fromYaml }}
# A StatefulSet, because workers forward requests to each other by names that the certificate must cover.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "moldau.metadata" (list . "-connect" "connect") | nindent 2 }}
spec:
  replicas: {{ .Values.connect.workers }}
  serviceName: {{ include "moldau.fullname" . }}-pods
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      {{- include "moldau.podMetadata" (list . "connect" dict) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      {{- include "moldau.createUser" (list . "moldau-connect") | nindent 6 }}
      containers:
        - name: connect
          {{- include "moldau.container" (list . .Values.connect.resources) | nindent 10 }}
          {{- $files := dict "connect-distributed.properties" (include "moldau.connectProperties" .) }}
          {{- include "moldau.command" (list (include "moldau.script" (list . "logins" "connect")) $files) | nindent 10 }}
          env:
            {{- include "moldau.serialEnv" . | nindent 12 }}
            {{- include "moldau.podNameEnv" . | nindent 12 }}
          ports:
            - {name: rest, containerPort: 8083}
          # REST opens when the worker has read its topics.
          readinessProbe:
            tcpSocket: {port: rest}
            periodSeconds: 5
          volumeMounts:
            {{- include "moldau.mounts" (list . "checked" "passwords" "tls-client") | nindent 12 }}
            - {name: config, mountPath: /kafka/config, readOnly: true}
            {{- range $index, $secret := .Values.connect.secrets }}
            - {name: secret-{{ $index }}, mountPath: /etc/moldau/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
      volumes:
        {{- include "moldau.volumes" (list . "connect" "node" "checked" "passwords" "tls-client") | nindent 8 }}
        {{- range $index, $secret := .Values.connect.secrets }}
        - {name: secret-{{ $index }}, secret: {secretName: {{ quote $secret }}}}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "moldau.metadata" (list . "-connect" "connect") | nindent 2 }}
spec:
  selector: {{ toJson $selector }}
  ports:
    - {name: {{ include "moldau.scheme" . }}, port: 8083, targetPort: rest}
{{- end }}
