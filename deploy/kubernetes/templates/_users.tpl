{{/* (list $ COMPONENT): the Secret with the password of the user weir-sql or weir-ui. */}}
{{- define "weir.passwordSecret" -}}
{{- (get (first .).Values (last .)).passwordSecret | default (printf "%s-%s-user" (include "weir.name" (first .)) (last .)) }}
{{- end }}

{{/* The users of the value `users`, and weir-monitoring, as JSON. The job weir-apply creates them. */}}
{{- define "weir.appliedUsers" }}
{{- $users := .Values.users }}
{{- if and $users (not .Values.security.enabled) }}{{ fail "users need security.enabled" }}{{ end }}
{{- with include "weir.monitoringSecret" . }}
{{- $acls := list "--operation Describe --cluster --topic * --group *" "--operation DescribeConfigs --topic *" }}
{{- $users = append $users (dict "name" "weir-monitoring" "passwordSecret" . "acls" $acls) }}
{{- end }}
{{- toJson ($users | default list) }}
{{- end }}

{{/* The users of the SQL servers and of the page, as JSON. The job weir-users creates them. */}}
{{- define "weir.serviceUsers" }}
{{- $users := list }}

{{- if .Values.sql.enabled }}
  {{- $acls := list
      "--cluster --operation Describe --operation DescribeConfigs"
      "--topic * --operation Read --operation Write --operation Create --operation Delete --operation DescribeConfigs"
      "--group _weir-sql- --resource-pattern-type prefixed --operation Read"
      "--transactional-id _weir-sql- --resource-pattern-type prefixed --operation Write" }}
  {{- $users = append $users (dict "name" "weir-sql" "passwordSecret" (include "weir.passwordSecret" (list . "sql")) "acls" $acls) }}
{{- end }}

{{- if .Values.ui.enabled }}
  {{- $reads := list
      "--cluster --operation Describe --operation DescribeConfigs"
      "--topic * --operation Read --operation DescribeConfigs"
      "--group * --operation Describe" }}
  {{- $changes := list
      "--topic * --operation Write --operation Create --operation Delete --operation AlterConfigs"
      "--group * --operation Read"
      "--transactional-id _weir-sql- --resource-pattern-type prefixed --operation Write" }}
  {{- $rights := .Values.ui.readOnly | ternary (dict "acls" $reads "revoked" $changes) (dict "acls" (concat $reads $changes)) }}
  {{- $users = append $users (merge $rights (dict "name" "weir-ui" "passwordSecret" (include "weir.passwordSecret" (list . "ui")))) }}
{{- end }}
{{- toJson $users }}
{{- end }}

{{/* All the chart's users with their ACLs, as the file of `weir users track`. */}}
{{- define "weir.usersFile" }}
{{- range concat (include "weir.appliedUsers" . | fromJsonArray) (include "weir.serviceUsers" . | fromJsonArray) }}
{{- println .name }}
{{- range .acls }}{{ regexFindAll "\\S+" . -1 | join " " | println " " }}{{ end }}
{{- end }}
{{- end }}

{{/* (list $ USERS): a list of containers that give these users their ACLs and passwords, if they run one after the other.
     A user is as in the value `users`. `revoked` has the ACLs that it must not have.
     The password comes last, so that a new user who can log in has all its rights. */}}
{{- define "weir.userSteps" -}}
{{- $container := include "weir.jobContainer" (first .) }}
{{- range $i, $user := last . }}
{{- range $verb, $acls := dict "add" .acls "remove" .revoked }}
{{- range $k, $flags := $acls }}
- name: user-{{ $i }}-{{ $verb }}-acl-{{ $k }}
  command: [weir]
  args: {{ concat (list "acls" (print "--" $verb) "--allow-principal" (print "User:" $user.name)) (regexFindAll "\\S+" $flags -1) | toJson }}
  {{- $container | nindent 2 }}
{{- end }}
{{- end }}
- name: user-{{ $i }}
  command: [weir]
  args: [configs, --alter, --user, {{ quote .name }}, --add-config, "SCRAM-SHA-512=[password=${env:PASSWORD}]"]
  {{- $container | nindent 2 }}
    - {name: PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote .passwordSecret }}, key: password}}}
{{- end }}
{{- end }}
