{{- /* Waits for the brokers and completes a resize. Then it applies users, ACLs and topics, one command after the other. */}}
{{- $container := include "weir.jobContainer" . }}
{{- $users := include "weir.appliedUsers" . | fromJsonArray }}
apiVersion: batch/v1
kind: Job
metadata: {{- include "weir.hookMetadata" (list . "-apply" "post-install,post-upgrade,post-rollback" 0) | nindent 2 }}
spec:
  backoffLimit: 2 # without --wait, brokers restart meanwhile
  template:
    metadata: {{- include "weir.podMetadata" (list . "job" .Values.jobs.podAnnotations) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "weir.jobPod" . | nindent 6 }}
      initContainers:
        {{- include "weir.resizeStep" . | nindent 8 }}
        {{- if .Values.security.enabled }}
        # The users are noted before they are created, so that a job that fails halfway leaves no user that the chart doesn't know.
        - name: note-users
          command: [weir]
          args: [users, track, /etc/weir/users.txt]
          {{- $container | nindent 10 }}
        {{- include "weir.userSteps" (list . $users) | trim | nindent 8 }}
        {{- if .Values.pruneUsers }}
        # The old ACLs go after the new ones have come, so that a user whose ACL is replaced is never without one.
        - name: prune-users
          command: [weir]
          args: [users, track, /etc/weir/users.txt, --prune{{ if not (include "weir.usersFile" .) }}, --allow-empty{{ end }}]
          {{- $container | nindent 10 }}
        {{- end }}
        {{- end }}
      containers:
        - name: topics
          command: [weir]
          args: [apply, /etc/weir/topics.json, --yes]
          {{- $container | nindent 10 }}
