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

{{/* (root, component) */}}
{{- define "moldau.serverProperties" -}}
{{- $isBroker := eq (last .) "broker" }}
{{- with $ = first . }}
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
listener.name.{{ . }}.ssl.keystore.location=/dev/shm/node/node.pem
listener.name.{{ . }}.ssl.truststore.location=/dev/shm/node/ca.crt
listener.name.{{ . }}.ssl.client.auth=required
{{- end }}
ssl.allow.dn.changes=true
ssl.allow.san.changes=true
{{- if and $isBroker .Values.tls.enabled }}
{{- range $listeners }}
listener.name.{{ . }}.ssl.keystore.location=/etc/moldau/tls/{{ ternary . "client" (ne $.Values.external.tlsSecret "") }}/tls.pem
{{- end }}
{{- end }}
{{- if $isBroker }}{{ include "moldau.httpProperties" . }}{{ end }}
{{- if .Values.auth.enabled }}
{{- if and $isBroker (.Values.auth.oauth).jwksUrl }}
sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER
{{- include "moldau.oauthProperties" (list .Values.auth.oauth $listeners) }}
{{- else }}
sasl.enabled.mechanisms=SCRAM-SHA-512
{{- end }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:moldau-node;User:moldau-connect;User:moldau-console;User:admin
{{- range .Values.auth.superUsers }};User:{{ . }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The rest of that file: the value config, with the chart's defaults. */}}
{{- define "moldau.brokerConfig" }}
{{- $replicas := min 3 (int .Values.brokers) }}
{{- $inSync := include "moldau.defaultInSync" . }}
{{- $defaults := dict "default.replication.factor" $replicas "offsets.topic.replication.factor" $replicas
      "transaction.state.log.replication.factor" $replicas
      "min.insync.replicas" $inSync "transaction.state.log.min.isr" $inSync }}
{{- if .Values.auth.enabled }}{{ $_ := set $defaults "connections.max.reauth.ms" 3600000 }}{{ end }}
{{- if .Values.racks.nodeLabel }}
{{- $_ := set $defaults "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}
{{- end }}
{{- include "moldau.propertiesWithDefaults" (list $defaults .Values.config) }}
{{- end }}

{{/* (root, broker|connect|mirror): a pod has its config only if a hook checks it first. Otherwise see publish_properties. */}}
{{- define "moldau.podConfig" }}
{{- if include "moldau.isLive" (first .) }}{{ include (printf "moldau.%sConfig" (last .)) (first .) }}{{ end }}
{{- end }}

{{/* The schema registry and the listener for HTTP producers. Both check the cluster's users and ACLs. */}}
{{- define "moldau.httpProperties" }}
{{- $ports := dict }}
{{- if (.Values.schemaRegistry).enabled }}
{{- $_ := set $ports "moldau.schema.registry" 8081 }}
moldau.schema.registry.acls.enable={{ .Values.auth.enabled }}
{{- end }}
{{- if (.Values.http).enabled }}
{{- $_ := set $ports "moldau.rest" 8082 }}
moldau.rest.anonymous={{ not .Values.auth.enabled }}
{{- end }}
{{- range $prefix, $port := $ports }}
{{ $prefix }}.listener={{ include "moldau.scheme" $ }}://:{{ $port }}
{{- if $.Values.tls.enabled }}
{{ $prefix }}.ssl.keystore.location=/etc/moldau/tls/client/tls.pem
{{- end }}
{{- end }}
{{- end }}

{{/* (auth.oauth, listeners) */}}
{{- define "moldau.oauthProperties" }}
{{- $oauth := first . }}
sasl.oauthbearer.jwks.endpoint.url={{ $oauth.jwksUrl }}
sasl.oauthbearer.expected.issuer={{ $oauth.issuer }}
sasl.oauthbearer.expected.audience={{ $oauth.audience }}
sasl.oauthbearer.sub.claim.name={{ $oauth.userClaim | default "sub" }}
{{- range last . }}
listener.name.{{ . }}.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required
{{- if $oauth.caSecret }} ssl.truststore.location="/etc/moldau/oauth/ca.crt"{{ end }};
{{- end }}
{{- end }}

{{/* Takes true for a pod that fetches the nodes' certificate through the API, and false for one that mounts it. */}}
{{- define "moldau.nodeClientProperties" -}}
security.protocol=SSL
ssl.keystore.location={{ ternary "/dev/shm/work/active/node.pem" "/etc/moldau/node/node.pem" . }}
ssl.truststore.location={{ ternary "/dev/shm/work/active/node.crt" "/etc/moldau/node/ca.crt" . }}
{{- end }}

{{/* (root, prefix, user): without a user, it has no login. */}}
{{- define "moldau.clientSecurity" }}
{{- $ := first . }}{{ $prefix := index . 1 }}
{{ $prefix }}security.protocol={{ include "moldau.protocol" $ }}
{{- if $.Values.tls.enabled }}
{{ $prefix }}ssl.truststore.location=/etc/moldau/tls/client/ca.crt
{{- end }}
{{- if and $.Values.auth.enabled (last .) }}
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
listeners.https.ssl.keystore.location=/etc/moldau/tls/client/tls.pem
listeners.https.ssl.truststore.location=/etc/moldau/tls/client/ca.crt
{{- end }}
{{- include "moldau.podConfig" (list . "connect") }}
{{ end }}

{{- define "moldau.connectConfig" }}
{{- $defaults := dict "group.id" "connect-cluster" }}
{{- range $kind, $topic := dict "config" "configs" "offset" "offsets" "status" "status" }}
{{- $_ := set $defaults (print $kind ".storage.topic") (print "connect-" $topic) }}
{{- $_ := set $defaults (print $kind ".storage.replication.factor") (min 3 (int $.Values.brokers)) }}
{{- end }}
{{- include "moldau.propertiesWithDefaults" (list $defaults .Values.connect.config) }}
{{- end }}

{{/* Prints "true" if the console acts as each of its users, and not as a super user. */}}
{{- define "moldau.consoleHasUsers" }}{{ if or .Values.console.login (.Values.console.oidc).clientId }}true{{ end }}{{ end }}

{{- define "moldau.consoleProperties" }}{{ include "moldau.readerProperties" (list . (include "moldau.consoleHasUsers" .)) }}{{ end }}

{{/* (root, hasUsers): the clients of the console and of `moldau serve`. Unless hasUsers is set, they log in as moldau-console. */}}
{{- define "moldau.readerProperties" -}}
{{- $hasUsers := last . -}}
{{- with first . -}}
{{ include "moldau.providers" . }}
{{- include "moldau.clientSecurity" (list . "" (empty $hasUsers | ternary "moldau-console" "")) }}
{{- if (.Values.schemaRegistry).enabled }}
schema.registry.url={{ include "moldau.scheme" . }}://{{ include "moldau.fullname" . }}.{{ include "moldau.serviceDomain" . }}:8081
{{- if .Values.tls.enabled }}
schema.registry.ssl.truststore.location=/etc/moldau/tls/client/ca.crt
{{- end }}
{{- if and .Values.auth.enabled (not $hasUsers) }}
basic.auth.credentials.source=USER_INFO
basic.auth.user.info=moldau-console:${dir:/etc/moldau/passwords:moldau-console}
{{- end }}
{{- end }}
{{- end }}
{{ end }}

{{- define "moldau.oidcProperties" -}}
{{- $oidc := .Values.console.oidc }}{{ $oauth := .Values.auth.oauth -}}
{{ include "moldau.providers" . }}
{{- $defaults := dict "issuer" $oauth.issuer "client.id" $oidc.clientId "user.claim" ($oauth.userClaim | default "sub") }}
{{- if $oidc.secret }}{{ $_ := set $defaults "client.secret" "${dir:/etc/moldau/passwords:oidc}" }}{{ end }}
{{- if $oauth.caSecret }}{{ $_ := set $defaults "ssl.truststore.location" "/etc/moldau/oauth/ca.crt" }}{{ end }}
{{- include "moldau.propertiesWithDefaults" (list $defaults ($oidc.config | default dict)) }}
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
{{- include "moldau.podConfig" (list . "mirror") }}
{{ end }}

{{- define "moldau.mirrorConfig" }}{{ include "moldau.properties" .Values.mirror.config }}{{ end }}
