{{- define "tidings.name" -}}
{{- $name := ternary .Release.Name (printf "%s-tidings" .Release.Name) (contains "tidings" .Release.Name) -}}
{{- $name | trunc 40 | trimSuffix "-" -}}
{{- end }}

{{/* Labels of all objects. For a service, the argument is (dict "root" $ "service" name). */}}
{{- define "tidings.labels" -}}
app.kubernetes.io/name: tidings
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "tidings.selector" -}}
app.kubernetes.io/name: tidings
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .service }}
{{- end }}

{{/* The optional services that are turned on, as JSON. */}}
{{- define "tidings.optionalServices" -}}
{{- $services := list -}}
{{- $listed := .Values.optionalServices | default list -}}
{{- range list "inbox" "sms" "chat" "outbox" -}}
  {{- if and (has . $listed) (not (has (print "no-" .) $listed)) -}}
    {{- $services = append $services . -}}
  {{- end -}}
{{- end -}}
{{- $services | toJson -}}
{{- end }}

{{/* The services of this installation, each with its default port. */}}
{{- define "tidings.ports" -}}
gateway: 8000
users: 8001
templates: 8002
email: 8003
push: 8004
console: 8005
intake: 8006
{{- range include "tidings.optionalServices" . | fromJsonArray }}
{{ . }}: {{ get (dict "inbox" 8007 "sms" 8008 "outbox" 8009 "chat" 8010) . }}
{{- end }}
{{- end }}

{{/* The services that send the notifications of a channel, each from its own queues. */}}
{{- define "tidings.channels" -}}
- email
- push
{{- range without (include "tidings.optionalServices" . | fromJsonArray) "outbox" }}
- {{ . }}
{{- end }}
{{- end }}

{{- define "tidings.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}
{{- end }}

{{/*
The seconds after which Kubernetes kills a service (dict "root" $ "service" name). After the pause before SIGTERM, it
finishes its requests, its messages, and its receipts or callbacks. Each of the three may take the time for stopping.
*/}}
{{- define "tidings.gracePeriod" -}}
{{- $settings := .root.Values.settings | default dict -}}
{{- $own := get $settings (printf "TIDINGS_%s_SHUTDOWN_SECONDS" (upper .service)) -}}
{{- $seconds := coalesce $own $settings.TIDINGS_SHUTDOWN_SECONDS .root.Values.shutdownSeconds 0 -}}
{{- add 15 (mul 3 (ceil $seconds)) -}}
{{- end }}

{{/* The parts that all pods share. */}}
{{- define "tidings.pod" -}}
automountServiceAccountToken: false
# Else Kubernetes sets TIDINGS_GATEWAY_PORT and others to addresses of its own.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .Values.clusterAssignsIds }}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  {{- end }}
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.pod }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "tidings.container" -}}
image: {{ include "tidings.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
