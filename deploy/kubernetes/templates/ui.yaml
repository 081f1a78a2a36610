{{- if .Values.ui.enabled }}
# It acts as admin, has no TLS, and logs its secret. So it listens on loopback, and has no Service.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "weir.metadata" (list . "-ui" "ui") | nindent 2 }}
spec:
  strategy: {type: Recreate} # each pod has another secret
  selector:
    matchLabels: {{- include "weir.selector" (list . "ui") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.podLabels" (list . "ui") | nindent 8 }}
    spec:
      {{- include "weir.clientPod" . | nindent 6 }}
      containers:
        - name: ui
          args: [ui, --port, "9400"{{ if .Values.ui.readOnly }}, --read-only{{ end }}]
          {{- include "weir.clientContainer" (list . .Values.ui.resources) | nindent 10 }}
{{- end }}
