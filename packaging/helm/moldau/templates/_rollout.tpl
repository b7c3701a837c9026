{{/*
(root, checksum of the new pod template): refuses an upgrade that would stop a broker while another is down.
Kubernetes replaces the pods from the last to the first, and waits only for those that it has replaced. So an upgrade can
safely repair the last brokers, or a cluster in which none is ready.
*/}}
{{- define "moldau.checkRollout" }}
{{- $ := first . }}{{ $name := include "moldau.fullname" $ }}
{{- $current := lookup "apps/v1" "StatefulSet" $.Release.Namespace $name }}
{{- $restarts := and $current (ne (last .) (dig "metadata" "annotations" "moldau/pod-checksum" "" $current)) }}
{{- if and $restarts (ne (int $.Values.allowOutageInRevision) $.Release.Revision) }}
{{- $down := list }}
{{- range $id := until (int (min $current.spec.replicas $.Values.brokers)) }}
{{- $podName := printf "%s-%d" $name $id }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}
{{- $down = append $down $podName }}
{{- else if $down }}
{{- fail (printf "This upgrade would restart %s while these brokers aren't ready: %s. Repair them first. If that needs this upgrade, accept an outage with --set allowOutageInRevision=%d." $podName (join ", " $down) $.Release.Revision) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
