{{/* ---- names and labels ---- */}}

{{/* Begins all names. It leaves room for their endings, and a hash keeps shortened ones apart. */}}
{{- define "weir.name" -}}
{{- $name := .Values.fullnameOverride | default (contains "weir" .Release.Name | ternary .Release.Name (print .Release.Name "-weir")) }}
{{- if regexMatch "^[a-z][a-z0-9-]{0,39}$" $name }}{{ $name }}
{{- else }}{{ regexReplaceAll "^[^a-z]+|\\." $name "" | trunc 31 }}-{{ sha256sum $name | trunc 8 }}
{{- end }}
{{- end }}

{{- define "weir.authoritySecret" }}{{ .Values.security.authoritySecret | default (print (include "weir.name" .) "-authority") }}{{ end }}
{{- define "weir.adminSecret" }}{{ .Values.security.adminSecret | default (print (include "weir.name" .) "-admin") }}{{ end }}
{{- define "weir.rootKey" }}{{ .Values.security.intermediate | ternary "ca.crt" "tls.crt" }}{{ end }}
{{- define "weir.scheme" }}{{ .Values.security.enabled | ternary "HTTPS" "HTTP" }}{{ end }}

{{/* Empty if nothing needs the user weir-monitoring. */}}
{{- define "weir.monitoringSecret" -}}
{{- if and .Values.security.enabled (or .Values.monitoring.statusPage .Values.monitoring.serviceMonitor.enabled) }}
{{- .Values.monitoring.passwordSecret | default (print (include "weir.name" .) "-monitoring") }}
{{- end }}
{{- end }}

{{/* (list $ SERVICE): its names in the DNS, with commas between them. */}}
{{- define "weir.hostNames" -}}
{{- $ := first . }}
{{- $host := print (last .) "." $.Release.Namespace }}
{{- last . }},{{ $host }},{{ $host }}.svc,{{ $host }}.svc.{{ $.Values.clusterDomain }}
{{- end }}

{{/* (list $ COMPONENT) */}}
{{- define "weir.selector" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* (list $ COMPONENT) */}}
{{- define "weir.podLabels" -}}
{{- merge (include "weir.selector" . | fromYaml) (first .).Values.podLabels (first .).Values.commonLabels | toYaml }}
{{- end }}

{{/* (list $ ENDING COMPONENT [LABELS]) */}}
{{- define "weir.metadata" -}}
{{- $ := first . }}
{{- $release := dict "app.kubernetes.io/version" $.Chart.AppVersion "app.kubernetes.io/managed-by" $.Release.Service
                     "helm.sh/chart" (print "weir-" $.Chart.Version | replace "+" "_") }}
{{- $selector := include "weir.selector" (list $ (index . 2)) | fromYaml -}}
name: {{ include "weir.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels: {{- merge $selector $release (index (append . dict) 3) $.Values.commonLabels | toYaml | nindent 2 }}
{{- end }}

{{/* ---- parts of pods ---- */}}

{{- define "weir.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "weir.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [weir]
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* A pod whose commands connect as admin. It ends in the sources of /etc/weir, so that a caller can add one. */}}
{{- define "weir.clientPod" -}}
{{ include "weir.pod" . }}
volumes:
  - {name: tmp, emptyDir: {}}
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - configMap: {name: {{ include "weir.name" . }}-clients}
        {{- if .Values.security.enabled }}
        - secret: {name: {{ include "weir.authoritySecret" . | quote }}, items: [{key: {{ include "weir.rootKey" . }}, path: ca.crt}]}
        - secret: {name: {{ include "weir.adminSecret" . | quote }}, items: [{key: password, path: password}]}
        {{- end }}
{{- end }}

{{/* (list $ RESOURCES): a container of such a pod. It ends in its variables, so that a caller can add one. */}}
{{- define "weir.clientContainer" -}}
{{ include "weir.container" (first .) }}
resources: {{ last . | toJson }}
volumeMounts: [{name: config, mountPath: /etc/weir}, {name: tmp, mountPath: /tmp}]
env:
  - {name: HOME, value: /tmp}
  - {name: WEIR_BOOTSTRAP_SERVERS, value: "{{ include "weir.name" (first .) }}:9092"}
  - {name: WEIR_COMMAND_CONFIG, value: /etc/weir/client.properties}
{{- end }}
