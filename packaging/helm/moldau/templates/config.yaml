apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "moldau.metadata" (list . "-config" "broker") | nindent 2 }}
data:
  server.properties: |
    {{- include "moldau.serverProperties" . | nindent 4 }}
  connect-distributed.properties: |
    {{- include "moldau.connectProperties" . | nindent 4 }}
  console-client.properties: |
    {{- include "moldau.consoleProperties" . | nindent 4 }}
  {{- if (.Values.mirror).enabled }}
  mirror.properties: |
    {{- include "moldau.mirrorProperties" . | nindent 4 }}
  {{- end }}
  console-tls.properties: |
    ssl.keystore.location=/dev/shm/client.pem
  node-client.properties: |
    security.protocol=SSL
    ssl.keystore.location=/etc/moldau/node/node.pem
    ssl.truststore.location=/etc/moldau/node/ca.crt
  {{- range list "broker" "ready" "rack" "connect" "console" "user" }}
  {{ . }}.sh: |
    {{- include "moldau.script" (list $ .) | nindent 4 }}
  {{- end }}
