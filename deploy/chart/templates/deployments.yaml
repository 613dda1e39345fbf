{{- $root := . }}
{{- range $service, $port := include "tidings.ports" . | fromYaml }}
{{- $names := dict "root" $root "service" $service }}
{{- $scaled := and $root.Values.autoscaling.enabled (has $service (include "tidings.channels" $root | fromYamlArray)) }}
{{- with index $root.Values.services $service }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "tidings.name" $root }}-{{ $service }}
  labels:
    {{- include "tidings.labels" $root | nindent 4 }}
    app.kubernetes.io/component: {{ $service }}
spec:
  {{- if not $scaled }}
  replicas: {{ .replicas }}
  {{- end }}
  selector:
    matchLabels: {{- include "tidings.selector" $names | nindent 6 }}
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels:
        {{- include "tidings.labels" $root | nindent 8 }}
        app.kubernetes.io/component: {{ $service }}
      annotations:
        # Processes read their settings once, at the start.
        checksum/settings: {{ include (print $root.Template.BasePath "/configmap.yaml") $root | sha256sum }}
        checksum/secrets: {{ include (print $root.Template.BasePath "/secret.yaml") $root | sha256sum }}
    spec:
      {{- include "tidings.pod" $root | nindent 6 }}
      terminationGracePeriodSeconds: {{ include "tidings.gracePeriod" $names }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "tidings.selector" $names | nindent 14 }}
      containers:
        - name: {{ $service }}
          {{- include "tidings.container" $root | nindent 10 }}
          command: [tidings, run, {{ $service }}]
          envFrom:
            - configMapRef: { name: {{ include "tidings.name" $root }} }
          env:
            {{- include "tidings.secretVariables" $names | nindent 12 }}
            {{- if regexMatch `"OTEL_` (keys ($root.Values.settings | default dict) | toJson) }}
            # OpenTelemetry cannot read the collector's login from a file.
            - name: OTEL_EXPORTER_OTLP_HEADERS
              valueFrom:
                secretKeyRef: { name: {{ include "tidings.secret" $root }}, key: OTEL_EXPORTER_OTLP_HEADERS, optional: true }
            {{- end }}
          ports:
            - { name: http, containerPort: {{ $port }} }
            {{- if and (eq $service "email") $root.Values.bounces.domain }}
            - { name: bounces, containerPort: 2525 }
            {{- end }}
            {{- if eq $service "intake" }}
            - { name: smtp, containerPort: 2587 }
            - { name: smtps, containerPort: 2465 }
            {{- end }}
          # A service that waits for PostgreSQL or for migrations does not listen yet, and a restart would not help.
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            # Until no proxy sends it new requests.
            preStop: { sleep: { seconds: 5 } }
          resources: {{- toYaml .resources | nindent 12 }}
          volumeMounts: {{- include "tidings.mounts" $root | nindent 12 }}
      {{- include "tidings.files" $names | trim | nindent 6 }}
{{- end }}
{{- end }}
