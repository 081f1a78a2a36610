{{- /* Announces the new size and empties the brokers that will go, or refuses.
       An upgrade that is known to keep the size skips it, and so can mend a broken cluster.
       A rollback runs the hook of the revision that it returns to, so every revision has one. */}}
{{- if .Values.jobs.drain }}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "weir.name" .) }}
{{- $mayResize := or (not $present) (ne (int $present.spec.replicas) (int .Values.replicas)) }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.metadata" (list . "-drain" "job") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if $mayResize }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "weir.podLabels" (list . "job") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "weir.clientPod" . | nindent 6 }}
      containers:
        - name: drain
          args: [cluster, resize, "{{ .Values.replicas }}", --yes, --timeout, "{{ int .Values.jobs.timeoutSeconds }}"]
          {{- include "weir.clientContainer" (list . .Values.jobs.resources) | nindent 10 }}
{{- end }}
