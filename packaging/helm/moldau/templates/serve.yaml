{{- define "moldau.serveOptions" }}
{{- $service := print (include "moldau.fullname" .) "-serve" }}
{{- $qualified := print $service "." .Release.Namespace }}
--bootstrap-server={{ include "moldau.bootstrap" (list . 9092) }}
--command-config=/etc/moldau/config/serve-client.properties
--tls=/etc/moldau/config/serve-tls.properties
{{- range concat (list $service $qualified (print $qualified ".svc") (print $qualified ".svc." .Values.clusterDomain)) .Values.serve.hosts }}
--allow-host={{ . }}
{{- end }}
{{- range .Values.serve.origins }}
--allow-origin={{ . }}
{{- end }}
{{- end }}

{{- if (.Values.serve).enabled }}
{{- $selector := include "moldau.selector" (list . "serve") | fromYaml }}
{{- /* It fills its copies as the console's user, whose password every installation has. */}}
{{- $files := dict "options" (include "moldau.serveOptions" .) "serve-client.properties" (include "moldau.readerProperties" (list . ""))
      "serve-tls.properties" "ssl.keystore.location=/etc/moldau/tls/client/tls.pem" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "moldau.metadata" (list . "-serve" "serve") | nindent 2 }}
spec:
  replicas: {{ .Values.serve.replicas }}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      {{- include "moldau.podMetadata" (list . "serve" dict) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" . | nindent 6 }}
      {{- include "moldau.createUser" (list . "moldau-console") | nindent 6 }}
      containers:
        - name: serve
          {{- include "moldau.container" (list . .Values.serve.resources) | nindent 10 }}
          {{- include "moldau.command" (list (include "moldau.script" (list . "serve")) $files) | nindent 10 }}
          env:
            {{- include "moldau.serialEnv" . | nindent 12 }}
          ports:
            - {name: https, containerPort: 8084}
            - {name: postgres, containerPort: 5433}
          readinessProbe:
            httpGet: {port: https, path: /health, scheme: HTTPS}
            periodSeconds: 5
          volumeMounts:
            {{- include "moldau.mounts" (list . "passwords" "tls-client") | nindent 12 }}
      volumes:
        {{- include "moldau.volumes" (list . "serve" "node" "passwords" "tls-client") | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "moldau.metadata" (list . "-serve" "serve") | nindent 2 }}
spec:
  selector: {{ toJson $selector }}
  # PostgreSQL's clients cancel a query over a second connection, which must reach the same pod.
  sessionAffinity: ClientIP
  ports:
    - {name: https, port: 8084, targetPort: https}
    - {name: postgres, port: 5433, targetPort: postgres}
{{- end }}
