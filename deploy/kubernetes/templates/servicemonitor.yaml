{{- if .Values.monitoring.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "weir.metadata" (list . "" "monitoring" (pick .Values.monitoring.serviceMonitor "labels")) | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name # the alerts and the dashboard need the job weir
  selector:
    matchLabels: {{- include "weir.selector" (list . "nodes") | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ .Values.monitoring.serviceMonitor.interval }}
      relabelings: # the alerts tell clusters apart by this label
        - {targetLabel: cluster, replacement: {{ printf "%s/%s" .Release.Namespace (include "weir.name" .) | quote }}}
        {{- if .Values.monitoring.kafkaNames }}
        # Strimzi's dashboards and alerts select by these labels
        - {targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
        - {targetLabel: strimzi_io_cluster, replacement: {{ include "weir.name" . | quote }}}
        - {targetLabel: strimzi_io_name, replacement: {{ printf "%s-kafka" (include "weir.name" .) | quote }}}
        - {targetLabel: strimzi_io_component_type, replacement: kafka}
        - {targetLabel: strimzi_io_broker_role, replacement: "true"}
        - {targetLabel: container, replacement: kafka}
        {{- end }}
      {{- with include "weir.monitoringSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "weir.name" $ }}
        {{- if $.Values.security.useNewAuthority }}
        ca: {secret: {name: {{ quote $.Values.security.newAuthoritySecret }}, key: {{ include "weir.newRootKey" $ }}}}
        {{- else }}
        ca: {secret: {name: {{ include "weir.authoritySecret" $ | quote }}, key: {{ include "weir.rootKey" $ }}}}
        {{- end }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
