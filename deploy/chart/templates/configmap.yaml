{{- $name := include "tidings.name" . }}
{{- $settings := dict
  "TIDINGS_HOST" "0.0.0.0"
  "TIDINGS_SHUTDOWN_SECONDS" .Values.shutdownSeconds
  "TIDINGS_MIGRATE" (not .Values.migrations.job)
  "TIDINGS_PUBLIC_URL" .Values.publicUrl
  "TIDINGS_EMAIL_SENDER" .Values.emailSender
  "TIDINGS_USERS_SENDER" .Values.emailSender
}}
{{- range $service, $port := include "tidings.ports" . | fromYaml }}
{{- $_ := set $settings (printf "TIDINGS_%s_URL" (upper $service)) (printf "http://%s-%s:%v" $name $service $port) }}
{{- end }}
{{- if .Values.autoscaling.enabled }}
{{- $_ := set $settings "TIDINGS_GATEWAY_WINDOW_SIZE" "0" }}
{{- end }}
{{- /* The gateway checks the console and the intake, if they run. TIDINGS_CONSOLE_URL is for people. */}}
{{- if .Values.services.console.replicas }}
{{- $_ := set $settings "TIDINGS_GATEWAY_CONSOLE_SERVICE_URL" $settings.TIDINGS_CONSOLE_URL }}
{{- end }}
{{- $settings = unset $settings "TIDINGS_CONSOLE_URL" }}
{{- if not .Values.services.intake.replicas }}
{{- $settings = unset $settings "TIDINGS_INTAKE_URL" }}
{{- end }}
{{- with .Values.consoleUrl }}
{{- $_ := set $settings "TIDINGS_CONSOLE_URL" . }}
{{- end }}
{{- if hasKey $settings "TIDINGS_SMS_URL" }}
{{- if include "tidings.mountsKeys" (dict "root" . "service" "sms") }}
{{- $_ := set $settings "TIDINGS_SMS_PROVIDERS_FILE" "/run/secrets/tidings/sms_providers.toml" }}
{{- end }}
{{- with .Values.sms.countries }}
{{- $_ := set $settings "TIDINGS_SMS_COUNTRIES" (join "," .) }}
{{- end }}
{{- end }}
{{- with .Values.bounces.domain }}
{{- $_ := set $settings "TIDINGS_EMAIL_BOUNCE_DOMAIN" . }}
{{- $_ := set $settings "TIDINGS_EMAIL_BOUNCE_PORT" 2525 }}
{{- end }}
{{- range $variable, $value := .Values.settings }}
{{- $_ := set $settings $variable $value }}
{{- end }}
{{- if not (include "tidings.gives" (list (include "tidings.namedSettings" . | fromJsonArray) "push" "vapid_subject")) }}
{{- $address := regexFindAll `[^\s<>"']+@[^\s<>"']+` .Values.emailSender -1 | last }}
{{- $_ := set $settings "TIDINGS_PUSH_VAPID_SUBJECT" (print "mailto:" $address) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "tidings.labels" . | nindent 4 }}
data:
  {{- range $variable, $value := $settings }}
  {{- /* Large numbers would come out as 1e+06. */}}
  {{ $variable }}: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
  {{- end }}
