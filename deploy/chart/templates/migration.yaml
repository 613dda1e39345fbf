{{- if .Values.migrations.job }}
{{- $root := . }}
{{- $checksum := list .Chart.Version .Chart.AppVersion .Values | toJson | sha256sum | trunc 8 }}
{{- range $service := list "gateway" "users" "templates" "inbox" }}
{{- if hasKey (include "tidings.ports" $root | fromYaml) $service }}
{{- $names := dict "root" $root "service" $service }}
{{- /* A Job cannot be changed, so each release and each change of values has its own. It is not a hook, because a hook before the
installation would run before the chart's Secret exists. A service waits until its Job has ended. */}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "tidings.name" $root | trunc 36 | trimSuffix "-" }}-migrate-{{ $service }}-{{ $checksum }}
  labels:
    {{- include "tidings.labels" $root | nindent 4 }}
    app.kubernetes.io/component: migrate
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        {{- include "tidings.labels" $root | nindent 8 }}
        app.kubernetes.io/component: migrate
    spec:
      {{- include "tidings.pod" $root | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: migrate
          {{- include "tidings.container" $root | nindent 10 }}
          command: [tidings, migrate, {{ $service }}]
          env: {{- include "tidings.secretVariables" $names | nindent 12 }}
          resources: {{- toYaml (index $root.Values.services $service).resources | nindent 12 }}
          volumeMounts: {{- include "tidings.mounts" $root | nindent 12 }}
      {{- include "tidings.files" $names | trim | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
