{{- if .Values.sql.enabled }}
# Their state is in topics. Their files are only a cache.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "weir.metadata" (list . "-sql" "sql") | nindent 2 }}
spec:
  replicas: {{ .Values.sql.replicas }}
  selector:
    matchLabels: {{- include "weir.selector" (list . "sql") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.podLabels" (list . "sql") | nindent 8 }}
    spec:
      {{- include "weir.clientPod" . | nindent 6 }}
              {{- if .Values.security.enabled }}
              - secret:
                  name: {{ .Values.sql.tlsSecret | default (print (include "weir.name" .) "-sql") | quote }}
                  items: [{key: tls.crt, path: sql.crt}, {key: tls.key, path: sql.key}]
              {{- end }}
      containers:
        - name: sql
          {{- if .Values.security.enabled }}
          args: [sql, server, --host, 0.0.0.0, --tls-config, /etc/weir/sql-tls.properties]
          {{- else }}
          args: [sql, server, --host, 0.0.0.0, --allow-anonymous]
          {{- end }}
          ports: [{name: sql, containerPort: 8088}]
          readinessProbe:
            httpGet: {path: /healthcheck, port: sql, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- include "weir.clientContainer" (list . .Values.sql.resources) | nindent 10 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" (list . "-sql" "sql") | nindent 2 }}
spec:
  selector: {{- include "weir.selector" (list . "sql") | nindent 4 }}
  ports: [{name: sql, port: 8088}]
{{- end }}
