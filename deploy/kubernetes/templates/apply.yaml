{{- /* Waits for the brokers and completes a resize. Then it applies users, ACLs and topics, one command after the other. */}}
{{- $container := include "weir.clientContainer" (list . .Values.jobs.resources) }}
{{- $users := .Values.users }}
{{- if and $users (not .Values.security.enabled) }}{{ fail "users need security.enabled" }}{{ end }}
{{- with include "weir.monitoringSecret" . }}
{{- $acls := list "--operation Describe --cluster --topic * --group *" "--operation DescribeConfigs --topic *" }}
{{- $users = append $users (dict "name" "weir-monitoring" "passwordSecret" . "acls" $acls) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.metadata" (list . "-apply" "job") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2 # without --wait, brokers restart meanwhile
  template:
    metadata:
      labels: {{- include "weir.podLabels" (list . "job") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "weir.clientPod" . | nindent 6 }}
      initContainers:
        - name: resize
          args: [cluster, resize, "{{ .Values.replicas }}", --finish, --yes, --timeout, "{{ int .Values.jobs.timeoutSeconds }}"]
          {{- $container | nindent 10 }}
        {{- range $i, $user := $users }}
        - name: user-{{ $i }}
          args: [configs, --alter, --user, {{ quote .name }}, --add-config, "SCRAM-SHA-512=[password=${env:PASSWORD}]"]
          {{- $container | nindent 10 }}
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote .passwordSecret }}, key: password}}}
        {{- range $k, $flags := .acls }}
        - name: user-{{ $i }}-acl-{{ $k }}
          args: {{ concat (list "acls" "--add" "--allow-principal" (print "User:" $user.name)) (regexFindAll "\\S+" $flags -1) | toJson }}
          {{- $container | nindent 10 }}
        {{- end }}
        {{- end }}
      containers:
        - name: topics
          args: [apply, /etc/weir/topics.json, --yes]
          {{- $container | nindent 10 }}
