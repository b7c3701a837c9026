{{- $name := include "moldau.fullname" . }}
{{- /* An upgrade that first enables a subchart has nothing to drain, and no account to run the Job with. */}}
{{- $isNew := and .Release.IsUpgrade (not (lookup "v1" "ServiceAccount" .Release.Namespace (print $name "-hook"))) }}
{{- $before := ternary "pre-rollback" "pre-upgrade,pre-rollback" $isNew }}
{{- range $hook, $events := dict "before-upgrade" $before "after-upgrade" "post-install,post-upgrade,post-rollback" }}
{{- $setsUsers := and (eq $hook "after-upgrade") $.Values.auth.enabled }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "moldau.metadata" (list $ (print "-" $hook) "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "moldau.podMetadata" (list $ "hook" dict) | nindent 6 }}
    spec:
      {{- include "moldau.podSpec" $ | nindent 6 }}
      serviceAccountName: {{ $name }}-hook
      restartPolicy: Never
      containers:
        - name: {{ $hook }}
          {{- include "moldau.container" (list $ nil) | nindent 10 }}
          # The script is inline, because the ConfigMap may still be that of the previous revision. $$ stands for $.
          command:
            - bash
            - -c
            - |
              {{- include "moldau.script" (list $ "hooks" $hook) | replace "$" "$$" | nindent 14 }}
          env:
            {{- include "moldau.nodeToolEnv" $ | nindent 12 }}
            - {name: BROKERS, value: {{ quote $.Values.brokers }}}
            - {name: THROTTLE, value: {{ toJson $.Values.drain.throttle | trimAll "\"" | quote }}}
            - {name: SCALE_PATH, value: /apis/apps/v1/namespaces/{{ $.Release.Namespace }}/statefulsets/{{ $name }}/scale}
            {{- if eq $hook "after-upgrade" }}
            - name: MIN_INSYNC_REPLICAS
              value: {{ dig "min.insync.replicas" (include "moldau.defaultInSync" $) $.Values.config | quote }}
            {{- end }}
          volumeMounts:
            {{- include "moldau.mounts" (list "config" "node" "api") | nindent 12 }}
            {{- if $setsUsers }}
            - {name: users, mountPath: /etc/moldau/users, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        # Optional, because it is missing while a subchart is disabled.
        - {name: config, configMap: {name: {{ $name }}-config, optional: true}}
        # Optional, so that an upgrade can replace this Secret after it was deleted.
        - {name: node, secret: {secretName: {{ $name }}-node-tls, optional: true}}
        {{- include "moldau.apiVolume" $ | nindent 8 }}
        {{- if $setsUsers }}
        - name: users
          projected:
            sources:
              {{- include "moldau.adminPassword" $ | nindent 14 }}
              {{- range $.Values.auth.users }}
              - secret:
                  name: {{ quote .secret }}
                  items: [{key: {{ .key | default "password" | quote }}, path: {{ quote .name }}}]
              {{- end }}
        {{- end }}
{{- end }}
