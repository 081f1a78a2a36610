{{- /* Creates the users of the SQL servers and of the page. This job is no hook: `helm --wait` runs the hooks after a change only
       when all pods are ready, and those pods need their users for that. */}}
{{- $users := include "weir.serviceUsers" . | fromJsonArray }}
{{- if and $users .Values.security.enabled }}
{{- $template := include "weir.usersPod" (list . $users) }}
{{- /* Kubernetes runs a job once, and refuses to change its pod. So each revision, and each other pod, gets another name. */}}
{{- $hash := print .Release.Revision $template | sha256sum | trunc 5 }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.metadata" (list . (print "-users-" $hash) "users") | nindent 2 }}
spec:
  template: {{- $template | nindent 4 }}
{{- end }}

{{- /* (list $ USERS) */}}
{{- define "weir.usersPod" -}}
{{- $ := first . }}
{{- $steps := include "weir.userSteps" . | fromYamlArray -}}
metadata: {{- include "weir.podMetadata" (list $ "job" $.Values.jobs.podAnnotations) | nindent 2 }}
spec:
  restartPolicy: OnFailure # brokers may restart meanwhile
  {{- include "weir.jobPod" $ | nindent 2 }}
  initContainers:
    - name: wait
      command: [sh, -c, 'until weir "$@"; do sleep 2; done', sh]
      args: [cluster, cluster-id]
      {{- include "weir.jobContainer" $ | nindent 6 }}
    {{- initial $steps | toYaml | nindent 4 }}
  containers: {{- list (last $steps) | toYaml | nindent 4 }}
{{- end }}
