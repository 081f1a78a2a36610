{{- $name := include "weir.name" . }}
{{- $selector := dict "matchLabels" (include "weir.selector" (list . "broker") | fromYaml) }}
{{- if eq (int .Values.replicas) 2 }}{{ fail "replicas must be 1, or at least 3: two controllers can't outlive the loss of one" }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "weir.metadata" (list . "" "broker") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no controller is ready alone. Upgrades still take one pod at a time
  selector: {{- toYaml $selector | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  template:
    metadata:
      labels: {{- include "weir.podLabels" (list . "broker") | nindent 8 }}
      annotations: {{- merge (dict "checksum/settings" (include "weir.settings" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "weir.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ merge (dict) . (dict "labelSelector" $selector) | toJson }}
        {{- end }}
      {{- end }}
      containers:
        - name: weir
          {{- include "weir.container" . | nindent 10 }}
          args: [server, --config, /etc/weir/server.properties]
          resources: {{ toJson .Values.resources }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: metrics, containerPort: 9404}
            {{- if .Values.external.enabled }}
            - {name: outside, containerPort: 9094}
            {{- end }}
            {{- if .Values.registry.enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          startupProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ include "weir.scheme" . }}}
            timeoutSeconds: 5
            failureThreshold: 6
          env:
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- with .Values.rackLabel }}
            - {name: RACK, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}}
            {{- end }}
            {{- if .Values.security.enabled }}
            - {name: WEIR_COMMAND_CONFIG, value: /var/lib/kafka/data/client.properties} # for `kubectl exec`
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.bucket.credentialsSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /etc/weir}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name }}}
              {{- if .Values.security.enabled }}
              - secret: {name: {{ include "weir.authoritySecret" . | quote }}}
              - secret: {name: {{ include "weir.adminSecret" . | quote }}, items: [{key: password, path: password}]}
              {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "weir.metadata" (list . "" "broker") | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
automountServiceAccountToken: false
{{- if .Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "weir.metadata" (list . "" "broker") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {{- toYaml $selector | nindent 4 }}
{{- end }}
