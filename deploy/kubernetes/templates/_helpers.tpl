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
{{- define "weir.newRootKey" }}{{ .Values.security.newIntermediate | default false | ternary "ca.crt" "tls.crt" }}{{ end }}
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

{{/* (list $ COMPONENT ANNOTATIONS): the metadata of a pod's template. */}}
{{- define "weir.podMetadata" -}}
{{- $ := first . -}}
labels: {{- merge (include "weir.selector" (initial .) | fromYaml) $.Values.podLabels $.Values.commonLabels | toYaml | nindent 2 }}
{{- include "weir.annotations" (list $ (last .)) }}
{{- end }}

{{/* (list $ ENDING COMPONENT [MORE]): the metadata of an object. MORE may have `labels` and `annotations`. */}}
{{- define "weir.metadata" -}}
{{- $ := first . }}
{{- $more := index (append . dict) 3 | default dict }}
{{- $release := dict "app.kubernetes.io/version" $.Chart.AppVersion "app.kubernetes.io/managed-by" $.Release.Service
                     "helm.sh/chart" (print "weir-" $.Chart.Version | replace "+" "_") }}
{{- $selector := include "weir.selector" (list $ (index . 2)) | fromYaml -}}
name: {{ include "weir.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels: {{- merge $selector $release ($more.labels | default dict) $.Values.commonLabels | toYaml | nindent 2 }}
{{- include "weir.annotations" (list $ $more.annotations) }}
{{- end }}

{{/* (list $ ANNOTATIONS): these and the common ones, on a new line. Nothing if there are none. */}}
{{- define "weir.annotations" }}
{{- with merge dict (last . | default dict) ((first .).Values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* (list $ ENDING EVENTS WEIGHT): the metadata of a job that Helm runs at these events, the lowest weight first. */}}
{{- define "weir.hookMetadata" -}}
{{- $annotations := dict "helm.sh/hook" (index . 2) "helm.sh/hook-weight" (index . 3 | toString)
                         "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- include "weir.metadata" (list (first .) (index . 1) "job" (dict "annotations" $annotations)) }}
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
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* (list $ SECRET): a pod whose commands log in with the password of that Secret.
     It ends in the sources of /etc/weir, so that a caller can add one. */}}
{{- define "weir.clientPod" -}}
{{- $ := first . -}}
{{ include "weir.pod" $ }}
volumes:
  - {name: tmp, emptyDir: {}}
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - configMap: {name: {{ include "weir.name" $ }}-clients}
        {{- if $.Values.security.enabled }}
        - secret: {name: {{ include "weir.authoritySecret" $ | quote }}, items: [{key: {{ include "weir.rootKey" $ }}, path: ca.crt}]}
        {{- /* This file always exists, because a hook of the upgrade that ends a replacement still gets the previous ConfigMap. */}}
        {{- with $.Values.security.newAuthoritySecret }}
        - secret: {name: {{ quote . }}, items: [{key: {{ include "weir.newRootKey" $ }}, path: new-ca.crt}]}
        {{- else }}
        - secret: {name: {{ include "weir.authoritySecret" $ | quote }}, items: [{key: {{ include "weir.rootKey" $ }}, path: new-ca.crt}]}
        {{- end }}
        - secret: {name: {{ last . | quote }}, items: [{key: password, path: password}]}
        {{- end }}
{{- end }}

{{/* (list $ RESOURCES LOGIN): a container of such a pod. LOGIN is a file of the clients' ConfigMap, which names the user.
     It ends in its variables, so that a caller can add one. */}}
{{- define "weir.clientContainer" -}}
{{ include "weir.container" (first .) }}
resources: {{ index . 1 | toJson }}
volumeMounts: [{name: config, mountPath: /etc/weir}, {name: tmp, mountPath: /tmp}]
env:
  - {name: HOME, value: /tmp}
  - {name: WEIR_BOOTSTRAP_SERVERS, value: "{{ include "weir.name" (first .) }}:9092"}
  - {name: WEIR_COMMAND_CONFIG, value: /etc/weir/{{ last . }}}
{{- end }}

{{/* The same for a job, which logs in as admin. */}}
{{- define "weir.jobPod" }}{{ include "weir.clientPod" (list . (include "weir.adminSecret" .)) }}{{ end }}
{{- define "weir.jobContainer" }}{{ include "weir.clientContainer" (list . .Values.jobs.resources "client.properties") }}{{ end }}

{{/* An init container of a job, which waits until all brokers have registered, and completes a resize. */}}
{{- define "weir.resizeStep" -}}
- name: resize
  command: [weir]
  args: [cluster, resize, "{{ .Values.replicas }}", --finish, --yes, --timeout, "{{ int .Values.jobs.timeoutSeconds }}"]
  {{- include "weir.jobContainer" . | nindent 2 }}
{{- end }}
