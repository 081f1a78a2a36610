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
    {{- $annotations := dict "checksum/settings" (include "weir.settings" . | sha256sum) "kubectl.kubernetes.io/default-container" "weir" }}
    metadata: {{- include "weir.podMetadata" (list . "broker" (merge $annotations .Values.podAnnotations)) | nindent 6 }}
    spec:
      {{- include "weir.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "weir.placement" . | nindent 6 }}
      {{- if or .Values.extraInitContainers .Values.security.enabled }}
      initContainers:
        {{- range .Values.extraInitContainers }}
        - {{ toJson . }}
        {{- end }}
        {{- if .Values.security.enabled }}
        # Only this container has the authority's key. It issues the broker's certificate and passwords, and ends.
        - name: credentials
          {{- include "weir.container" . | nindent 10 }}
          command: [weir]
          args: [server, --config, /etc/weir/server.properties, --issue-credentials{{ include "weir.authorityArguments" . }}]
          resources: {{ toJson .Values.resources }}
          {{- include "weir.brokerSettings" . | nindent 10 }}
            - {name: issuer, mountPath: /etc/weir}
            - {name: credentials, mountPath: /etc/weir-credentials}
        {{- end }}
      {{- end }}
      containers:
        - name: weir
          {{- include "weir.container" . | nindent 10 }}
          command: [weir]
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
          {{- /* The broker keeps the last 30 s of the grace period, to hand over its partitions and close its logs. */}}
          {{- $wait := sub (int .Values.terminationGracePeriodSeconds) 30 }}
          {{- if gt $wait 0 }}
          lifecycle:
            preStop:
              exec:
                # Kubernetes doesn't show what a hook prints, so tee adds that to the broker's log.
                command:
                  - bash
                  - -c
                  - |
                    set -o pipefail
                    said=$(weir roll --before-stop $((${HOSTNAME##*-} + 1)) --timeout {{ $wait }} 2>&1 | tee /proc/1/fd/2) || exit
                    # A pod that has just returned has a new address, which the clients' DNS caches need 30 s to learn.
                    [[ $said == *"puts off its stop"*"no other node to wait for"* ]] || exit 0
                    left=$(({{ $wait }} - SECONDS))
                    sleep $((left < 0 ? 0 : left < 30 ? left : 30))
          {{- end }}
          startupProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
            terminationGracePeriodSeconds: 120 # as for the livenessProbe
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics, scheme: {{ include "weir.scheme" . }}}
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /health/live, port: metrics, scheme: {{ include "weir.scheme" . }}}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 120 # a broker that hangs mustn't get the long grace period of the pod
          {{- include "weir.brokerSettings" . | nindent 10 }}
            - {name: config, mountPath: /etc/weir}
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- if .Values.security.enabled }}
            - {name: credentials, mountPath: /etc/weir-credentials, readOnly: true}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources: [{configMap: {name: {{ $name }}}}]
        {{- if .Values.security.enabled }}
        - name: issuer
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name }}}
              - secret: {name: {{ include "weir.authoritySecret" . | quote }}}
              {{- with .Values.security.newAuthoritySecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: tls.crt, path: new/tls.crt}, {key: tls.key, path: new/tls.key}{{ if $.Values.security.newIntermediate }}, {key: ca.crt, path: new/ca.crt}{{ end }}]
              {{- end }}
              - secret: {name: {{ include "weir.adminSecret" . | quote }}, items: [{key: password, path: password}]}
        - {name: credentials, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "weir.metadata" (list . "" "broker" .Values.serviceAccount) | nindent 2 }}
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
