apiVersion: v1
kind: Pod
metadata: {{- include "weir.metadata" (list . "-check" "job" .Values.podLabels) | nindent 2 }}
  annotations: {helm.sh/hook: test}
spec:
  restartPolicy: Never
  {{- include "weir.clientPod" . | nindent 2 }}
  containers:
    - name: check
      args: [check]
      {{- include "weir.clientContainer" (list . .Values.jobs.resources) | nindent 6 }}
