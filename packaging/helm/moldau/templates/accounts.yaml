{{- $name := include "moldau.fullname" . }}
{{- range list "broker" "hook" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "moldau.metadata" (list $ (print "-" .) .) | nindent 2 }}
  {{- if eq . "hook" }}
  # A rollback that enables a subchart again runs a Job before it creates anything. The account's Role isn't kept.
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "moldau.metadata" (list . "-hook" "hook") | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ quote $name }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "moldau.metadata" (list . "-hook" "hook") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-hook}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-hook, namespace: {{ quote .Release.Namespace }}}
{{- if .Values.racks.nodeLabel }}
{{- $role := printf "moldau:%s:%s:racks" .Release.Namespace $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-broker, namespace: {{ quote .Release.Namespace }}}
{{- end }}
