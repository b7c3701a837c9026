{{/* The properties files. A pod restarts when its file changes, so they are the same for any number of brokers from three. */}}

{{/* Prints a dictionary. toJson keeps large numbers from becoming 1e+09. */}}
{{- define "moldau.properties" }}
{{- range $name, $value := . }}
{{ $name }}={{ kindIs "string" $value | ternary (toString $value | replace "\\" "\\\\") (toJson $value) }}
{{- end }}
{{- end }}

{{/* (defaults, values): unlike `merge`, it keeps false and 0. */}}
{{- define "moldau.propertiesWithDefaults" }}
{{- $all := first . }}
{{- range $name, $value := last . }}{{ $_ := set $all $name $value }}{{ end }}
{{- include "moldau.properties" $all }}
{{- end }}

{{/* It follows the fixed number of controllers: raising it later would block writes to topics with one replica. */}}
{{- define "moldau.defaultInSync" }}{{ min 2 (int .Values.controllers) }}{{ end }}

{{- define "moldau.serverProperties" -}}
{{- $protocol := include "moldau.protocol" . }}
{{- $listeners := eq .Values.external.type "None" | ternary (list "client") (list "client" "external") -}}
log.dirs=/var/lib/kafka/data/log
moldau.admin.host=
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:SSL,INTERNAL:SSL{{ range $listeners }},{{ upper . }}:{{ $protocol }}{{ end }}
ssl.keystore.type=PEM
ssl.truststore.type=PEM
ssl.principal.mapping.rules=RULE:^CN=moldau-node$/moldau-node/
{{- range list "controller" "internal" }}
listener.name.{{ . }}.ssl.keystore.location=/etc/moldau/node/node.pem
listener.name.{{ . }}.ssl.truststore.location=/etc/moldau/node/ca.crt
listener.name.{{ . }}.ssl.client.auth=required
{{- end }}
{{- if .Values.tls.enabled }}
ssl.allow.dn.changes=true
ssl.allow.san.changes=true
{{- range $listeners }}
listener.name.{{ . }}.ssl.keystore.location=/dev/shm/{{ ternary . "client" (ne $.Values.external.tlsSecret "") }}.pem
{{- end }}
{{- end }}
{{- $replicas := min 3 (int .Values.brokers) }}
{{- $inSync := include "moldau.defaultInSync" . }}
{{- $defaults := dict "default.replication.factor" $replicas "offsets.topic.replication.factor" $replicas
      "transaction.state.log.replication.factor" $replicas
      "min.insync.replicas" $inSync "transaction.state.log.min.isr" $inSync }}
{{- if .Values.auth.enabled }}
{{- $_ := set $defaults "connections.max.reauth.ms" 3600000 }}
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:moldau-node;User:moldau-connect;User:moldau-console;User:admin
{{- range .Values.auth.superUsers }};User:{{ . }}{{ end }}
{{- end }}
{{- if .Values.racks.nodeLabel }}
{{- $_ := set $defaults "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}
{{- end }}
{{- include "moldau.propertiesWithDefaults" (list $defaults .Values.config) }}
{{ end }}

{{/* (root, prefix, user) */}}
{{- define "moldau.clientSecurity" }}
{{- $ := first . }}{{ $prefix := index . 1 }}
{{ $prefix }}security.protocol={{ include "moldau.protocol" $ }}
{{- if $.Values.tls.enabled }}
{{ $prefix }}ssl.truststore.location=/etc/moldau/tls/client/ca.crt
{{- end }}
{{- if $.Values.auth.enabled }}
{{ $prefix }}sasl.mechanism=SCRAM-SHA-512
{{ $prefix }}sasl.username={{ last . }}
{{ $prefix }}sasl.password=${dir:/etc/moldau/passwords:{{ last . }}}
{{- end }}
{{- end }}

{{- define "moldau.providers" -}}
config.providers=dir,file
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
{{- end }}

{{- define "moldau.connectProperties" -}}
{{ include "moldau.providers" . }}
bootstrap.servers={{ include "moldau.bootstrap" (list . 9092) }}
{{- range list "" "producer." "consumer." }}{{ include "moldau.clientSecurity" (list $ . "moldau-connect") }}{{ end }}
listeners={{ include "moldau.scheme" . }}://:8083
moldau.rest.users.file=/dev/shm/users.properties
{{- if .Values.tls.enabled }}
listeners.https.ssl.keystore.location=/dev/shm/client.pem
listeners.https.ssl.truststore.location=/etc/moldau/tls/client/ca.crt
{{- end }}
{{- $defaults := dict "group.id" "connect-cluster" }}
{{- range $kind, $topic := dict "config" "configs" "offset" "offsets" "status" "status" }}
{{- $_ := set $defaults (print $kind ".storage.topic") (print "connect-" $topic) }}
{{- $_ := set $defaults (print $kind ".storage.replication.factor") (min 3 (int $.Values.brokers)) }}
{{- end }}
{{- include "moldau.propertiesWithDefaults" (list $defaults .Values.connect.config) }}
{{ end }}

{{- define "moldau.consoleProperties" -}}
{{ include "moldau.providers" . }}
{{- include "moldau.clientSecurity" (list . "" "moldau-console") }}
{{ end }}

{{/* The mirror acts as a node, which is a super user. */}}
{{- define "moldau.mirrorProperties" -}}
destination.bootstrap.servers={{ include "moldau.bootstrap" (list . 9094) }}
destination.security.protocol=SSL
destination.ssl.keystore.location=/etc/moldau/node/node.pem
destination.ssl.truststore.location=/etc/moldau/node/ca.crt
source.config.providers=dir
source.config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
metrics.listener=0.0.0.0:9465
{{- include "moldau.properties" .Values.mirror.config }}
{{ end }}
