{{- /* Rules that concern several values, or need an explanation. values.schema.json has the others. */}}
{{- $external := .Values.external }}

{{- if not .Values.enabled }}
{{- fail (printf "enabled=false needs `condition: %s.enabled` on the parent chart's dependency." .Chart.Name) }}
{{- end }}
{{- if not (and .Values.image.repository .Values.image.tag) }}
{{- fail "Set image.repository and image.tag. No image is published: build one with `./dev package image`, and push it." }}
{{- end }}
{{- $name := include "moldau.fullname" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) }}
{{- fail (printf "The name %s must begin with a letter, and have at most 40 lower-case letters, digits and hyphens. Choose another with fullnameOverride." $name) }}
{{- end }}
{{- $fixedBrokers := include "moldau.fixedBrokers" . | int }}
{{- if and (lt (int .Values.brokers) $fixedBrokers) (include "moldau.isDedicated" .) }}
{{- fail (printf "brokers can't be less than %d beside %v dedicated controllers." $fixedBrokers .Values.controllers) }}
{{- else if lt (int .Values.brokers) $fixedBrokers }}
{{- fail (printf "brokers can't be less than controllers (%v): the first brokers are the controller quorum." .Values.controllers) }}
{{- end }}

{{- $managed := dict
      "config" `^((node|broker)\.id|process\.roles|(advertised\.)?listeners|early\.start\.listeners|(security\.)?inter\.broker\.(protocol|listener\.name)|controller\.listener\.names|controller\.quorum\.(voters|bootstrap\.servers|auto\.join\.enable)|(cordoned\.|metadata\.)?log\.dirs?|broker\.rack|super\.users|authorizer\.class\.name|config\.providers.*|(listener|ssl|sasl|zookeeper|moldau\.(admin|initial|jaas))\..*|moldau\.schema\.registry\.(listener|(acls|ssl|users)\..*))$`
      "connect.config" `^(((producer|consumer|admin)\.)?(bootstrap\.servers|security\.protocol|(ssl|sasl)\..*)|(admin\.)?listeners.*|config\.providers.*|(rest|moldau\.(rest|jaas))\..*)$` }}
{{- range $path, $config := dict "config" .Values.config "connect.config" .Values.connect.config }}
{{- range $property, $value := $config }}
{{- if or (regexMatch (get $managed $path) $property)
      (and ($.Values.http).enabled (regexMatch `^moldau\.rest\.(listener|anonymous|ssl\..*|users\.file)$` $property)) }}
{{- fail (printf "%s: %s can't be set, because the chart manages it." $path $property) }}
{{- end }}
{{- if and (hasPrefix "moldau.schema.registry." $property) (not ($.Values.schemaRegistry).enabled) }}
{{- fail (printf "%s: %s needs schemaRegistry.enabled." $path $property) }}
{{- end }}
{{- /* Connect takes -1 for the brokers' default. */}}
{{- if and (regexMatch `(replication\.factor|min\.insync\.replicas|min\.isr)$` $property)
      (not (and (hasSuffix ".storage.replication.factor" $property) (eq (toString $value) "-1"))) }}
{{- if not (regexMatch "^[1-9][0-9]{0,5}$" (toString $value)) }}
{{- fail (printf "%s: %s is %s, but must be a whole number from 1 to the number of brokers." $path $property (toJson $value)) }}
{{- else if gt (int $value) (int $.Values.brokers) }}
{{- fail (printf "%s: %s is more than the number of brokers." $path $property) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- $_ := include "moldau.checkedQuantity" (list "storage.size" .Values.storage.size "64Mi") }}
{{- $controllers := include "moldau.controllerValues" . | fromJson }}
{{- $_ := include "moldau.checkedQuantity" (list "dedicatedControllers.storage.size" $controllers.storage.size "64Mi") }}
{{- range $path, $resources := dict "resources" .Values.resources "connect.resources" .Values.connect.resources
      "console.resources" .Values.console.resources "dedicatedControllers.resources" $controllers.resources
      "serve.resources" ((.Values.serve).resources | default .Values.resources) }}
{{- $_ := include "moldau.checkedQuantity" (list (print $path ".memory") $resources.memory "128Mi") }}
{{- $request := include "moldau.checkedQuantity" (list (print $path ".cpu") $resources.cpu "1m") }}
{{- if ne (toString $resources.cpuLimit) "" }}
{{- $limit := include "moldau.checkedQuantity" (list (print $path ".cpuLimit") $resources.cpuLimit "1m") }}
{{- if gt (float64 $request) (float64 $limit) }}
{{- fail (printf "%s.cpu (%v) can't be more than %s.cpuLimit (%v)." $path $resources.cpu $path $resources.cpuLimit) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and (not .Values.tls.enabled) (or .Values.tls.secret $external.tlsSecret) }}
{{- fail "tls.secret and external.tlsSecret need tls.enabled." }}
{{- end }}
{{- if and (not .Values.auth.enabled) (or .Values.auth.users .Values.auth.superUsers) }}
{{- fail "auth.users and auth.superUsers need auth.enabled." }}
{{- end }}
{{- $oauth := .Values.auth.oauth | default dict }}
{{- $oidc := .Values.console.oidc | default dict }}
{{- if and (not .Values.auth.enabled) (or .Values.console.login $oauth.jwksUrl) }}
{{- fail "console.login and auth.oauth need auth.enabled." }}
{{- end }}
{{- if and (.Values.serve).enabled (not (and .Values.tls.enabled .Values.auth.enabled)) }}
{{- fail "serve.enabled needs tls.enabled and auth.enabled: without logins, the service listens only on loopback." }}
{{- end }}
{{- if and (values $oauth | compact) (not (and $oauth.jwksUrl $oauth.issuer $oauth.audience)) }}
{{- fail "auth.oauth needs jwksUrl, issuer and audience." }}
{{- end }}
{{- if and (values $oidc | compact) (not (and $oidc.clientId $oauth.jwksUrl)) }}
{{- fail "console.oidc needs clientId, and auth.oauth for the same provider." }}
{{- end }}
{{- if and (.Values.nodeTls).secret (has .Values.nodeTls.secret (list .Values.tls.secret $external.tlsSecret)) }}
{{- fail "nodeTls.secret must be a Secret of its own: its holder is a super user." }}
{{- end }}
{{- $names := list }}
{{- range .Values.auth.users }}{{ $names = append $names .name }}{{ end }}
{{- if ne (len $names) (len (uniq $names)) }}
{{- fail "auth.users names a user twice." }}
{{- end }}

{{- if and $external.sourceRanges (ne $external.type "LoadBalancer") }}
{{- fail "external.sourceRanges needs external.type LoadBalancer." }}
{{- end }}
{{- if eq $external.type "None" }}
{{- if or $external.host $external.tlsSecret $external.annotations }}
{{- fail "external.host, external.tlsSecret and external.annotations need an external.type." }}
{{- end }}
{{- else }}
{{- if not (or (and .Values.tls.enabled .Values.auth.enabled) $external.allowInsecure) }}
{{- fail "Outside access needs tls.enabled and auth.enabled, or else external.allowInsecure." }}
{{- end }}
{{- if and .Values.tls.enabled (not (or .Values.tls.secret $external.tlsSecret)) }}
{{- fail "Outside access needs external.tlsSecret or tls.secret: the generated certificate has no outside names." }}
{{- end }}
{{- if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) }}
{{- fail "A LoadBalancer needs an external.host with {id}, such as kafka-{id}.example.org." }}
{{- end }}
{{- end }}
