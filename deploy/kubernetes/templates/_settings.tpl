{{/* The settings of all brokers. A change restarts them, so these are the same for three brokers and for more. */}}
{{- define "weir.settings" -}}
{{- $name := include "weir.name" . }}
{{- $hostNames := prepend .Values.security.hostNames (include "weir.hostNames" (list . $name)) | join "," -}}
cluster.pods={{ $name }}-{ordinal}.{{ $name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
cluster.voters={{ min .Values.replicas 3 }}
log.dirs=/var/lib/kafka/data
metrics.listener=:9404
{{- if .Values.monitoring.kafkaNames }}
metrics.kafka.names=true
{{- end }}
{{- if .Values.rackLabel }}
broker.rack=${env:RACK}
{{- end }}

{{- if .Values.security.enabled }}
secure=true
secure.authority.files={{ include "weir.authorityFiles" . }}
secure.admin.password.file=/etc/weir/password
secure.credentials.dir=/etc/weir-credentials
secure.host.names={{ $hostNames }}
metrics.security.protocol=SASL_SSL
{{- else }}
metrics.host.names={{ $hostNames }}
{{- end }}

{{- with .Values.external }}
{{- if .enabled }}
listeners=OUTSIDE://:9094
{{- if eq .type "NodePort" }}
advertised.listeners=OUTSIDE://{{ .host | default "${env:HOST_IP}" }}:{{ printf "{%d+ordinal}" (int .firstNodePort) }}
{{- else if contains "{ordinal}" .host }}
advertised.listeners=OUTSIDE://{{ .host }}:9094
{{- else }}
{{- fail "Each load balancer needs a name: set external.host to one like weir-{ordinal}.example.com" }}
{{- end }}
{{- end }}
{{- end }}

{{- if .Values.registry.enabled }}
schema.registry.listener=:8081
{{- end }}
{{- range $key, $value := pick .Values.bucket "url" "endpoint" "region" }}
{{- if $value }}
bucket.{{ $key }}={{ $value }}
{{- end }}
{{- end }}

{{- range $key, $value := .Values.settings }}
{{- if regexMatch "^((node|broker)\\.id|cluster\\.(pods|voters|nodes|join)|log\\.dirs?|secure(\\..+)?|metrics\\.(listener|security\\.protocol))$" $key }}
{{- fail (print "Remove " $key " from the settings: the chart decides it") }}
{{- else if not (kindIs "invalid" $value) }}
{{ $key }}={{ include "weir.text" $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "weir.authorityFiles" }}/etc/weir/tls.crt,/etc/weir/tls.key{{ if .Values.security.intermediate }},/etc/weir/ca.crt{{ end }}{{ end }}

{{/* The init container's further arguments while the authority is being replaced. A node uses the authority that comes first.
     The list isn't in the ConfigMap, because a pod of the previous revision lacks the new authority's files. */}}
{{- define "weir.authorityArguments" }}
{{- $old := include "weir.authorityFiles" . }}
{{- with .Values.security }}
{{- if .newAuthoritySecret }}
{{- $new := print "/etc/weir/new/tls.crt,/etc/weir/new/tls.key" (.newIntermediate | default false | ternary ",/etc/weir/new/ca.crt" "") -}}
, --set, "secure.authority.files={{ .useNewAuthority | default false | ternary (list $new $old) (list $old $new) | join "," }}"
{{- else if .useNewAuthority }}{{ fail "security.useNewAuthority needs security.newAuthoritySecret" }}
{{- end }}
{{- end }}
{{- end }}

{{/* A setting's value. Helm itself would print a large number as 6.048e+08. */}}
{{- define "weir.text" }}{{ kindIs "string" . | ternary . (toJson .) }}{{ end }}
