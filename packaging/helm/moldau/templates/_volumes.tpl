{{/*
Pods mount no Secret that the values name, but the copies in the Secret NAME-active. The rollout pod checks a changed Secret,
and then updates that copy in steps that the running pods can follow.
*/}}

{{/* Prints "true" if the values need the volume of that name: (root, name). */}}
{{- define "moldau.hasVolume" }}
{{- $values := (first .).Values }}
{{- $optional := dict "tls-client" $values.tls.enabled "tls-external" $values.external.tlsSecret "oauth" ($values.auth.oauth).caSecret }}
{{- if eq (last .) "checked" }}{{ $_ := set $optional "checked" (empty (include "moldau.isLive" (first .))) }}{{ end }}
{{- if dig (last .) true $optional }}true{{ end }}
{{- end }}

{{/* (root, names): /tmp, the folder for the pod's files, and each volume at /etc/moldau/NAME, where a hyphen is a slash. */}}
{{- define "moldau.mounts" -}}
- {name: tmp, mountPath: /tmp}
- {name: config, mountPath: /etc/moldau/config}
{{- range $name := rest . }}
{{- if include "moldau.hasVolume" (list (first $) $name) }}
- {name: {{ $name }}, mountPath: /etc/moldau/{{ replace "-" "/" $name }}, readOnly: true}
{{- end }}
{{- end }}
{{- end }}

{{/* (root, component, names) */}}
{{- define "moldau.volumes" -}}
{{- $ := first . }}{{ $component := index . 1 }}
{{- $passwords := dict "admin" "password.admin" "moldau-console" "password.moldau-console" }}
{{- if eq $component "connect" }}{{ $_ := set $passwords "moldau-connect" "password.moldau-connect" }}{{ end }}
{{- if and (eq $component "console") ($.Values.console.oidc).secret }}{{ $_ := set $passwords "oidc" "password.oidc" }}{{ end }}
{{- $keysByPath := dict "node" (dict "node.pem" "node.pem" "ca.crt" "node.crt") "passwords" $passwords
      "tls-client" (dict "tls.pem" "client.pem" "ca.crt" "client.crt") "tls-external" (dict "tls.pem" "external.pem")
      "oauth" (dict "ca.crt" "oauth.crt") "checked" (dict "properties" (print "checked." (replace "controller" "broker" $component))) -}}
- {name: tmp, emptyDir: {}}
- {name: config, emptyDir: {}}
{{- range $name := slice . 2 }}
{{- if eq $name "api" }}
- name: api
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- else if include "moldau.hasVolume" (list $ $name) }}
- name: {{ $name }}
  secret:
    secretName: {{ include "moldau.fullname" $ }}-active
    items:
      - {key: {{ has $component (list "broker" "controller") | ternary "nodes" "others" }}.serial, path: serial}
      {{- range $path, $key := get $keysByPath $name }}
      - {key: {{ $key }}, path: {{ $path }}}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
