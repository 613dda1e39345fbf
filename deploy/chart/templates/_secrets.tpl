{{/* How the keys of the Secret reach a pod. Unless noted, the argument is (dict "root" $ "service" name). */}}

{{/* The name of the Secret. The argument is the root. */}}
{{- define "tidings.secret" -}}
{{ .Values.secrets.existing | default (include "tidings.name" .) }}
{{- end }}

{{/* The keys that the values name, as JSON. There are none for a Secret that is used whole. The argument is the root. */}}
{{- define "tidings.namedKeys" -}}
{{- $keys := keys (.Values.secrets.values | default dict) | sortAlpha -}}
{{- if and .Values.secrets.existing .Values.secrets.keys -}}
  {{- $keys = .Values.secrets.keys -}}
  {{- $optional := include "tidings.optionalServices" . | fromJsonArray -}}
  {{- range $key, $service := dict "inbox_database_url" "inbox" "sms_providers.toml" "sms" "outbox_database_url" "outbox" "outbox_api_key" "outbox" -}}
    {{- if has $service $optional -}}
      {{- $keys = append $keys $key | uniq -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $keys | toJson -}}
{{- end }}

{{/* "true" if the pod mounts the keys in `secrets.keys`, instead of copying its files from the Secret. */}}
{{- define "tidings.mountsKeys" -}}
{{- if and .root.Values.secrets.existing .root.Values.secrets.keys }}true{{ end -}}
{{- end }}

{{/* The named keys that such a pod mounts, as JSON: its own and the shared ones, but not those of other services. */}}
{{- define "tidings.mountedKeys" -}}
{{- $service := .service -}}
{{- $keys := list -}}
{{- range include "tidings.namedKeys" .root | fromJsonArray -}}
  {{- $owner := regexFind "^(gateway|users|templates|email|push|console|intake|inbox|sms|chat|outbox)_" . | trimSuffix "_" -}}
  {{- $unused := or (and (eq . "broker_url") (has $service (list "users" "templates"))) (and (has $service (list "console" "intake" "outbox")) (has . (list "service_secret" "broker_url" "cache_url"))) -}}
  {{- $borrowed := and (eq $service "gateway") (eq . "email_attachment_hosts") -}}
  {{- if or $borrowed (and (has $owner (list "" $service)) (not $unused)) -}}
    {{- $keys = append $keys . -}}
  {{- end -}}
{{- end -}}
{{- $keys | toJson -}}
{{- end }}

{{/* The variables with which a container finds its secrets. */}}
{{- define "tidings.secretVariables" -}}
- { name: TIDINGS_SECRETS_FOLDER, value: /run/secrets/tidings }
{{- if include "tidings.mountsKeys" . }}
{{- range include "tidings.mountedKeys" . | fromJsonArray }}
{{- if regexMatch "^[a-z0-9_]+$" . }}
- { name: TIDINGS_{{ upper . }}_FILE, value: /run/secrets/tidings/{{ . }} }
{{- end }}
{{- end }}
{{- else if and (eq .service "email") (include "tidings.lacksSmtpPassword" (include "tidings.namedSettings" .root | fromJsonArray)) }}
{{- /* The values do not show whether the Secret has the password. If it is missing, the error names this file. */}}
- { name: TIDINGS_EMAIL_SMTP_PASSWORD_FILE, value: /run/secrets/tidings/email_smtp_password }
{{- end }}
{{- end }}

{{/* The fields `initContainers` and `volumes` of a pod. Only the init containers see the whole Secret. */}}
{{- define "tidings.files" -}}
{{- $mountsKeys := include "tidings.mountsKeys" . -}}
{{- $keys := include "tidings.mountedKeys" . | fromJsonArray -}}
{{- if not $mountsKeys }}
initContainers:
  - name: secrets
    {{- include "tidings.copyingContainer" .root | nindent 4 }}
    {{- /* A pod reserves only the larger of this container and its service, so the same resources cost nothing. */}}
    resources: {{- toYaml (index .root.Values.services .service).resources | nindent 6 }}
    command: [tidings, secrets, copy, --from, /run/secrets/all, --to, /run/secrets/tidings, {{ .service }}]
  {{- if eq .service "intake" }}
  # The intake reads a renewed certificate without a restart, so its copy has to follow the Secret.
  - name: renewed-secrets
    restartPolicy: Always
    {{- include "tidings.copyingContainer" .root | nindent 4 }}
    resources:
      requests: { cpu: 10m, memory: 48Mi }
      {{- /* A quota on CPU limits rejects a pod if any of its containers has none. */}}
      limits: {{ dig "limits" dict (.root.Values.services.intake.resources | default dict) | merge (dict "memory" "128Mi") | toJson }}
    command: [tidings, secrets, copy, --watch, --from, /run/secrets/all, --to, /run/secrets/tidings, intake]
  {{- end }}
{{- end }}
volumes:
  {{- if and $mountsKeys $keys }}
  - name: secrets
    secret:
      secretName: {{ include "tidings.secret" .root }}
      defaultMode: 0440
      items:
        {{- range $keys }}
        - { key: {{ quote . }}, path: {{ quote . }} }
        {{- end }}
  {{- else }}
  - name: secrets
    emptyDir: { medium: Memory, sizeLimit: 16Mi }
  {{- end }}
  {{- if not $mountsKeys }}
  - name: all-secrets
    secret:
      secretName: {{ include "tidings.secret" .root }}
      defaultMode: 0440
  {{- end }}
  - name: tmp
    emptyDir: { medium: Memory, sizeLimit: 128Mi }
{{- end }}

{{/* The parts that the init containers share. The argument is the root. */}}
{{- define "tidings.copyingContainer" -}}
{{ include "tidings.container" . }}
volumeMounts:
  - { name: all-secrets, mountPath: /run/secrets/all, readOnly: true }
  - { name: secrets, mountPath: /run/secrets/tidings }
  - { name: tmp, mountPath: /tmp }
{{- end }}

{{- define "tidings.mounts" -}}
- { name: secrets, mountPath: /run/secrets/tidings, readOnly: true }
- { name: tmp, mountPath: /tmp }
{{- end }}
