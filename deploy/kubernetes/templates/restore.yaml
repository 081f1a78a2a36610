{{- /* Restores another cluster's backup, before the job weir-apply creates any topic or user. The cluster itself notes that the restore has
       finished, so later runs of this job change nothing. */}}
{{- if .Values.bucket.restoreFrom }}
{{- if not .Values.bucket.url }}{{ fail "bucket.restoreFrom needs bucket.url" }}{{ end }}
{{- if .Values.sql.enabled }}
{{- fail "SQL servers would create their topics before the restore. Set sql.enabled when the restore has ended, and remove bucket.restoreFrom then" }}
{{- end }}

{{- /* The job reaches the bucket as a broker does: with its settings, variables, volumes and service account. */}}
{{- $pod := include "weir.jobPod" . | fromYaml }}
{{- $settings := dict "name" "settings" "configMap" (dict "name" (include "weir.name" .)) }}
{{- $_ := set $pod "volumes" (concat $pod.volumes (list $settings) (.Values.extraVolumes | default list)) }}

{{- $container := include "weir.jobContainer" . | fromYaml }}
{{- $mount := dict "name" "settings" "mountPath" "/etc/weir-broker" }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts (list $mount) (.Values.extraVolumeMounts | default list)) }}
{{- $_ := set $container "env" (concat $container.env (.Values.env | default list)) }}
{{- $_ := set $container "resources" .Values.resources }}

{{- /* The job stays after its success, because its log has the restore's plan. */}}
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade,post-rollback" "helm.sh/hook-weight" "-1" "helm.sh/hook-output-log-policy" "hook-failed" }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.metadata" (list . "-restore" "job" (dict "annotations" $hook)) | nindent 2 }}
spec:
  backoffLimit: 2 # each attempt continues the one before
  template:
    metadata: {{- include "weir.podMetadata" (list . "job" .Values.jobs.podAnnotations) | nindent 6 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "weir.name" . }}
      {{- toYaml $pod | nindent 6 }}
      # With fewer brokers, the restore would lower the replication factors.
      initContainers: {{- include "weir.resizeStep" . | nindent 8 }}
      containers:
        - name: restore
          command: [weir]
          args: [restore, --yes, --require-empty, {{ print "--cluster-id=" .Values.bucket.restoreFrom | quote }}, --config, /etc/weir-broker/server.properties]
          {{- with .Values.bucket.credentialsSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          {{- toYaml $container | nindent 10 }}
{{- end }}
