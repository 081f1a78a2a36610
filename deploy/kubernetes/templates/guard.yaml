{{- /* Refuses an upgrade while a broker is down: Kubernetes would restart another broker all the same, and that
       broker's pod can put off its stop only for its grace period.
       A rollback isn't refused, because it takes no values that could override the refusal. */}}
{{- if not .Values.jobs.allowBrokerDown }}

{{- /* The brokers know the password with which they have started, and this upgrade may name another Secret. */}}
{{- $adminSecret := include "weir.adminSecret" . }}
{{- range dig "spec" "template" "spec" "volumes" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "weir.name" .)) }}
  {{- if eq .name "issuer" }}
    {{- range .projected.sources }}
      {{- if has (dict "key" "password" "path" "password") (.secret).items }}{{ $adminSecret = .secret.name }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.hookMetadata" (list . "-guard" "pre-upgrade" -1) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata: {{- include "weir.podMetadata" (list . "job" .Values.jobs.podAnnotations) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "weir.clientPod" (list . $adminSecret) | nindent 6 }}
      containers:
        - name: guard
          command:
            - sh
            - -c
            - weir "$@" || { echo "The upgrade is refused. If it is meant to mend the brokers, set jobs.allowBrokerDown=true."; exit 1; }
            - sh
          args: [roll, --check]
          {{- include "weir.jobContainer" . | nindent 10 }}
{{- end }}
