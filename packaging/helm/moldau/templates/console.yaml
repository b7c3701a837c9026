{{- if .Values.console.enabled }}
{{- $selector := include "moldau.selector" (list . "console") | fromYaml }}
{{- $annotations := dict "checksum/config" (include "moldau.consoleProperties" . | sha256sum) }}
{{- $service := print (include "moldau.fullname" .) "-console" }}
{{- $qualified := print $service "." .Release.Namespace }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "moldau.metadata" (list . "-console" "console") | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      {{- include "moldau.podMetadata" (list . "console" $annotations) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" . | nindent 6 }}
      {{- include "moldau.createUser" (list . "moldau-console") | nindent 6 }}
      containers:
        - name: console
          {{- include "moldau.container" (list . .Values.console.resources) | nindent 10 }}
          command: [bash, /etc/moldau/config/console.sh]
          args:
            - --bootstrap-server={{ include "moldau.bootstrap" (list . 9092) }}
            - --command-config=/etc/moldau/config/console-client.properties
            {{- if .Values.tls.enabled }}
            - --tls=/etc/moldau/config/console-tls.properties
            {{- end }}
            {{- if .Values.connect.workers }}
            - --connect={{ include "moldau.scheme" . }}://{{ include "moldau.fullname" . }}-connect.{{ include "moldau.serviceDomain" . }}:8083
            {{- end }}
            {{- if .Values.console.readOnly }}
            - --read-only
            {{- end }}
            {{- range concat (list $service $qualified (print $qualified ".svc") (print $qualified ".svc." .Values.clusterDomain)) .Values.console.hosts }}
            - --allow-host={{ . }}
            {{- end }}
          ports:
            - {name: web, containerPort: 8080}
          readinessProbe:
            tcpSocket: {port: web}
            periodSeconds: 5
          volumeMounts:
            {{- include "moldau.mounts" (list "config" "passwords") | nindent 12 }}
            {{- include "moldau.tlsMount" . | nindent 12 }}
      volumes:
        {{- include "moldau.volumes" . | nindent 8 }}
        {{- include "moldau.tlsVolume" . | nindent 8 }}
        {{- include "moldau.passwordsVolume" (list . "moldau-console") | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "moldau.metadata" (list . "-console" "console") | nindent 2 }}
spec:
  selector: {{ toJson $selector }}
  ports:
    - {name: {{ include "moldau.scheme" . }}, port: 8080, targetPort: web}
{{- end }}
