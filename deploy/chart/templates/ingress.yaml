{{- if .Values.ingress.enabled }}
{{- $name := include "tidings.name" . }}
{{- $host := (urlParse .Values.publicUrl).hostname }}
{{- /* Everything else stays inside: /metrics, /schema, /health and /internal. */}}
{{- $public := dict "/v1" "gateway" "/unsubscribe" "gateway" "/preferences" "gateway" "/e" "gateway" "/webhooks" "gateway" "/.well-known/jwks.json" "gateway" "/webpush" "push" }}
{{- if has "inbox" (include "tidings.optionalServices" . | fromJsonArray) }}
{{- $_ := set $public "/inbox" "gateway" }}
{{- end }}
{{- $console := (urlParse .Values.consoleUrl).hostname }}
{{- $hosts := list $host $console | compact }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "tidings.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - { hosts: {{ $hosts | toJson }}, secretName: {{ . }} }
  {{- end }}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          {{- range $path, $service := $public }}
          - path: {{ $path }}
            # ingress-nginx 1.12 rejects other characters, such as a dot, in the other path types.
            pathType: {{ ternary "Prefix" "ImplementationSpecific" (regexMatch "^/[A-Za-z0-9/_-]*$" $path) }}
            backend:
              service: { name: {{ $name }}-{{ $service }}, port: { name: http } }
          {{- end }}
    {{- if $console }}
    - host: {{ $console | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}-console, port: { name: http } }
    {{- end }}
{{- end }}
