apiVersion: v1
kind: ConfigMap
metadata: {{- include "weir.metadata" (list . "" "broker") | nindent 2 }}
data:
  server.properties: | {{- include "weir.settings" . | nindent 4 }}
---
{{- $topics := deepCopy .Values.topics }}
{{- range $topic := $topics }}
{{- range $key, $value := .configs }}
{{- $_ := set $topic.configs $key (include "weir.text" $value) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "weir.metadata" (list . "-clients" "client") | nindent 2 }}
data:
  topics.json: | {{- toPrettyJson $topics | nindent 4 }}
  {{- range $file, $user := dict "client" "admin" "sql" "weir-sql" "ui" "weir-ui" }}
  {{ $file }}.properties: |
    {{- if $.Values.security.enabled }}
    {{- $isAdmin := eq $user "admin" }}
    config.providers=dir
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    security.protocol=SASL_SSL
    ssl.truststore.type=PEM
    {{- if $.Values.security.newAuthoritySecret }}
    ssl.truststore.certificates=${dir:/etc/weir:ca.crt}\n${dir:/etc/weir:new-ca.crt}
    {{- else }}
    ssl.truststore.location=/etc/weir/ca.crt
    {{- end }}
    sasl.mechanism={{ $isAdmin | ternary "PLAIN" "SCRAM-SHA-512" }}
    sasl.jaas.config=org.apache.kafka.common.security.{{ $isAdmin | ternary "plain.Plain" "scram.Scram" }}LoginModule required username="{{ $user }}" password="${dir:/etc/weir:password}";
    {{- else }}
    security.protocol=PLAINTEXT
    {{- end }}
  {{- end }}
  {{- if .Values.security.enabled }}
  users.txt: {{ include "weir.usersFile" . | toJson }}
  sql-tls.properties: |
    config.providers=dir
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    ssl.keystore.type=PEM
    ssl.keystore.key=${dir:/etc/weir:sql.key}
    ssl.keystore.certificate.chain=${dir:/etc/weir:sql.crt}
  {{- end }}
