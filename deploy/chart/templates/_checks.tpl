{{/* Each check prints one line for each fault that it finds. checks.yaml reports them together. */}}

{{/* Variables and keys (a list) as names of settings, in JSON: TIDINGS_SMS_PROVIDERS_FILE and sms-providers.toml are sms_providers. */}}
{{- define "tidings.asSettings" -}}
{{- $names := list -}}
{{- range . -}}
  {{- $name := trimPrefix "TIDINGS_" . | lower | replace "-" "_" -}}
  {{- $names = append $names (regexReplaceAll "(_file|[.](toml|json|pem|crt|key|txt))$" $name "") -}}
{{- end -}}
{{- $names | toJson -}}
{{- end }}

{{/* The settings that the values give, as variables or as keys, in JSON. */}}
{{- define "tidings.namedSettings" -}}
{{- $names := include "tidings.namedKeys" . | fromJsonArray -}}
{{- range $variable, $value := .Values.settings -}}
  {{- if toString $value -}}
    {{- $names = append $names $variable -}}
  {{- end -}}
{{- end -}}
{{- include "tidings.asSettings" $names -}}
{{- end }}

{{/* "true" if the settings (a list) have one of a service's own (list settings service name…), with or without its prefix. */}}
{{- define "tidings.gives" -}}
{{- $given := index . 0 -}}
{{- $service := index . 1 -}}
{{- $found := false -}}
{{- range slice . 2 -}}
  {{- $found = or $found (has . $given) (has (print $service "_" .) $given) -}}
{{- end -}}
{{- if $found }}true{{ end -}}
{{- end }}

{{/* "true" if the settings (a list) have a mail server with a username, but no password. */}}
{{- define "tidings.lacksSmtpPassword" -}}
{{- $host := include "tidings.gives" (list . "email" "smtp_host") -}}
{{- $username := include "tidings.gives" (list . "email" "smtp_username") -}}
{{- if and $host $username (not (include "tidings.gives" (list . "email" "smtp_password" "providers"))) }}true{{ end -}}
{{- end }}

{{- define "tidings.checkValues" -}}
{{- if not .Values.image.repository }}
image.repository is not set: name your image, such as registry.example.com/tidings
{{- end }}
{{- if not .Values.publicUrl }}
publicUrl is not set: the gateway as recipients reach it, such as https://notify.example.com
{{- end }}
{{- if not .Values.emailSender }}
emailSender is not set: the sender (From) of emails, such as "Example <hello@mail.example.com>"
{{- end }}
{{- if and .Values.secrets.existing .Values.secrets.values }}
secrets.existing and secrets.values are both set. Leave one of them out
{{- else if not (or .Values.secrets.existing .Values.secrets.values) }}
secrets.existing is not set: name a Secret, such as the one from `kubectl create secret generic tidings --from-file=secrets/`
{{- end }}
{{- /* A new list replaces the old one, which must not stop the bell by accident. */}}
{{- $named := .Values.optionalServices | default list }}
{{- if not (or (has "inbox" $named) (has "no-inbox" $named) (has "none" $named)) }}
{{- if lookup "v1" "Service" .Release.Namespace (print (include "tidings.name" .) "-inbox") }}
optionalServices lacks inbox, which is running. Add inbox to keep it, or no-inbox to remove it
{{- end }}
{{- end }}
{{- /* These forms of 1.x would be ignored without a sign. */}}
{{- range list "inbox" "sms" "chat" "outbox" }}
{{- if and (get $.Values . | default dict).enabled (not (or (has . $named) (has (print "no-" .) $named))) }}
{{ . }}.enabled no longer exists. Add {{ . }} to optionalServices
{{- end }}
{{- end }}
{{- range $key, $_ := pick (.Values.secrets.values | default dict) "providers" "dkim_key" "fcm_credentials" "certificate" "key" "openid_client_secret" }}
secrets.values.{{ $key }} must begin with the name of its service, as in email_dkim_key or intake_certificate
{{- end }}
{{- end }}

{{/*
The settings (a JSON list) that are texts, but which YAML has read as a number or a boolean. Their spelling is lost by now:
0123456 arrives as 42798. --set keeps whole numbers exactly, as int64.
*/}}
{{- define "tidings.unquotedTexts" -}}
{{- $names := list -}}
{{- range $variable, $value := .Values.settings -}}
  {{- $isText := regexMatch "_(COUNTRY|COUNTRIES|USERNAME|CLIENT_ID|SELECTOR|SENDER|CLAIM|TABLE)$" $variable -}}
  {{- if and $isText (has (kindOf $value) (list "float64" "bool")) -}}
    {{- $names = append $names $variable -}}
  {{- end -}}
{{- end -}}
{{- $names | toJson -}}
{{- end }}

{{/* Only values that are certainly changed are faults: false is not a country, and numbers from 2^53 on are rounded. */}}
{{- define "tidings.checkQuotes" -}}
{{- range $variable := include "tidings.unquotedTexts" . | fromJsonArray }}
{{- $value := get $.Values.settings $variable }}
{{- if ternary (contains "_COUNTR" $variable) (ge (float64 $value) 9007199254740992.0) (kindIs "bool" $value) }}
settings.{{ $variable }} was read as {{ toJson $value }}. Put the value in quotes
{{- end }}
{{- end }}
{{- end }}

{{/* `settings` become a ConfigMap, which more people can read than a Secret. */}}
{{- define "tidings.checkSettings" -}}
{{- range $variable, $value := .Values.settings }}
{{- $secret := regexMatch "(SECRETS?|TOKEN|PASSWORD|_KEY|_PROVIDERS|_CREDENTIALS|DATABASE_URL|BROKER_URL|CACHE_URL|^OTEL_.*_HEADERS)$" $variable }}
{{- $path := regexMatch "^OTEL_.*_CLIENT_KEY$" $variable }}
{{- $login := and (regexMatch "(DIRECT|RABBITMQ_API)_URL$" $variable) (regexMatch "://[^@]*:[^@]*@|password=" (toString $value)) }}
{{- if regexMatch "^TIDINGS_([A-Z]+_)?PORT$" $variable }}
settings.{{ $variable }}: ports are fixed in the cluster
{{- else if and (hasPrefix "TIDINGS_" $variable) (or $secret $login) }}
settings.{{ $variable }} is a secret: move it to the Secret, as the key {{ trimPrefix "TIDINGS_" $variable | lower }}
{{- else if and (hasPrefix "OTEL_" $variable) $secret (not $path) }}
settings.{{ $variable }} is a secret: move it to the Secret, as the key OTEL_EXPORTER_OTLP_HEADERS
{{- else if or (and $secret (not $path)) (not (regexMatch "^(TIDINGS|OTEL|AWS)_" $variable)) }}
settings.{{ $variable }} is a secret or not a setting: move it to the Secret, as the key {{ $variable }}, and write ${ {{- $variable -}} } in the providers file
{{- end }}
{{- end }}
{{- end }}

{{/*
The Secret and the settings must give each service what it needs to start. An existing Secret can only be read in a
cluster, and another program may still have to create it. Its keys are then unknown, unless `secrets.keys` lists them.
*/}}
{{- define "tidings.checkSecret" -}}
{{- $root := . }}
{{- $secrets := .Values.secrets }}
{{- $files := $secrets.values | default dict }}
{{- $place := "secrets.values" }}
{{- if $secrets.existing }}
  {{- $files = dict }}
  {{- $place = print "the Secret " $secrets.existing }}
  {{- range $key, $value := (lookup "v1" "Secret" .Release.Namespace $secrets.existing).data }}
    {{- if $value }}
      {{- $_ := set $files $key (b64dec $value) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $running := list }}
{{- $scaled := ternary (include "tidings.channels" . | fromYamlArray) list .Values.autoscaling.enabled }}
{{- range $service, $_ := include "tidings.ports" . | fromYaml }}
  {{- if or (has $service $scaled) (index $root.Values.services $service).replicas }}
    {{- $running = append $running $service }}
  {{- end }}
{{- end }}

{{- $given := include "tidings.namedSettings" . | fromJsonArray }}
{{- $listed := and $secrets.existing $secrets.keys }}
{{- if not $listed }}
  {{- $given = concat $given (include "tidings.asSettings" (keys $files) | fromJsonArray) }}
{{- else if $files }}
  {{- $mounted := list }}
  {{- range $running }}
    {{- $mounted = concat $mounted (include "tidings.mountedKeys" (dict "root" $root "service" .) | fromJsonArray) }}
  {{- end }}
  {{- $present := (lookup "v1" "Secret" .Release.Namespace $secrets.existing).data }}
  {{- range uniq $mounted }}
    {{- if not (hasKey $present .) }}
{{ $place }} lacks {{ . }}, which pods mount because secrets.keys is set. Add it, or set secrets.keys=null
    {{- end }}
  {{- end }}
{{- end }}
{{- if or $listed $files }}
{{- include "tidings.checkNeeds" (dict "root" . "running" $running "given" $given "files" $files "place" (ternary "secrets.keys" $place (not (empty $listed)))) }}
{{- end }}
{{- end }}

{{/* The argument is (dict "given" settings "place" text). */}}
{{- define "tidings.checkPush" -}}
{{- if not (include "tidings.gives" (list .given "push" "vapid_private_key" "fcm_credentials" "providers")) -}}
{{ .place }} lacks push_vapid_private_key: `tidings init secrets` writes it. Or add push_fcm_credentials.json or push_providers.toml, or set services.push.replicas=0
{{- end }}
{{- end }}

{{/* `given` lists the settings that the `running` services find. `files` has the keys whose content is known. */}}
{{- define "tidings.checkNeeds" -}}
{{- $given := .given }}
{{- $needs := dict
  "service_secret" "`tidings init secrets` writes it"
  "broker_url" "RabbitMQ, such as amqp://tidings:secret@mq:5672/tidings"
  "cache_url" "Redis or Valkey, such as redis://cache:6379/0"
}}
{{- range list "gateway" "users" "templates" "inbox" }}
  {{- if has . $.running }}
    {{- $_ := set $needs (print . "_database_url") "`tidings init database` writes it" }}
  {{- end }}
{{- end }}
{{- if has "sms" .running }}
  {{- $_ := set $needs "sms_providers.toml" "the providers of text messages, as in docs/sms.md" }}
{{- end }}
{{- if has "outbox" .running }}
  {{- $_ := set $needs "outbox_database_url" "your application's database, such as postgresql://tidings_relay:secret@db/shop" }}
  {{- $_ := set $needs "outbox_api_key" "the relay's API key, such as tdg_live_…" }}
{{- end }}
{{- if .root.Values.monitoring.serviceMonitor }}
  {{- $_ := set $needs "metrics_token" "monitoring.serviceMonitor needs it, and `tidings init secrets` writes it" }}
{{- end }}
{{- if and (has "email" .running) (include "tidings.lacksSmtpPassword" $given) }}
  {{- $_ := set $needs "email_smtp_password" "the password of TIDINGS_EMAIL_SMTP_USERNAME" }}
{{- end }}
{{- range $key, $description := $needs }}
  {{- if not (has (trimSuffix ".toml" $key) $given) }}
{{ $.place }} lacks {{ $key }}: {{ $description }}
  {{- end }}
{{- end }}

{{- if and (has "email" .running) (not (include "tidings.gives" (list $given "email" "smtp_host" "providers"))) }}
settings.TIDINGS_EMAIL_SMTP_HOST is not set: the mail server, such as smtp.example.com. Or add email_providers.toml to {{ .place }}
{{- end }}
{{- /* Values that name their keys may leave out push and still send emails. They only get a warning in NOTES.txt. */}}
{{- if and (has "push" .running) (not (include "tidings.namedKeys" .root | fromJsonArray)) }}
{{ include "tidings.checkPush" (dict "given" $given "place" .place) }}
{{- end }}
{{- if and (has "intake" .running) (ne (include "tidings.gives" (list $given "intake" "certificate")) (include "tidings.gives" (list $given "intake" "key"))) }}
{{ .place }} has only one of intake_certificate and intake_key. Add the other one
{{- end }}
{{- $smsProviders := get .files "sms_providers.toml" | default (get .files "sms-providers.toml") }}
{{- $countries := or .root.Values.sms.countries (contains "countries" $smsProviders) (include "tidings.gives" (list $given "sms" "countries" "environment")) }}
{{- if and (has "sms" .running) $smsProviders (not $countries) }}
sms_providers.toml lacks the countries of your users. Begin it with a line such as: countries = ["GB", "IE"]
{{- else if and (has "sms" .running) .root.Values.sms.countries (regexMatch `(?m)^\s*countries\s*=` (splitList "[providers" $smsProviders | first)) }}
sms.countries and `countries` in sms_providers.toml are both set. Leave one of them out
{{- end }}
{{- end }}
