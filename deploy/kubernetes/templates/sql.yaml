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
    metadata: {{- include "weir.podMetadata" (list . "sql" .Values.sql.podAnnotations) | nindent 6 }}
    spec:
      {{- include "weir.clientPod" (list . (include "weir.passwordSecret" (list . "sql"))) | nindent 6 }}
              {{- if .Values.security.enabled }}
              - secret:
                  name: {{ .Values.sql.tlsSecret | default (print (include "weir.name" .) "-sql") | quote }}
                  items: [{key: tls.crt, path: sql.crt}, {key: tls.key, path: sql.key}]
              {{- end }}
      containers:
        - name: sql
          command: [weir]
          {{- $defaults := "" }}
          {{- range $name, $value := .Values.sql.properties }}
          {{- $defaults = print $defaults ", --set, " (print $name "=" $value | toJson) }}
          {{- end }}
          {{- if .Values.security.enabled }}
          # A page that isn't read-only writes the catalog too.
          args: [sql, server, --host, 0.0.0.0, --tls-config, /etc/weir/sql-tls.properties, --server-principal, "User:weir-ui"{{ $defaults }}]
          {{- else }}
          args: [sql, server, --host, 0.0.0.0, --allow-anonymous{{ $defaults }}]
          {{- end }}
          ports: [{name: sql, containerPort: 8088}]
          readinessProbe:
            httpGet: {path: /healthcheck, port: sql, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- include "weir.clientContainer" (list . .Values.sql.resources "sql.properties") | nindent 10 }}
        {{- range .Values.sql.extraContainers }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" (list . "-sql" "sql" .Values.sql.service) | nindent 2 }}
spec:
  selector: {{- include "weir.selector" (list . "sql") | nindent 4 }}
  ports: [{name: sql, port: 8088}]
{{- end }}
