{{- if .Values.readyMadeTemplates }}
{{- $names := dict "root" . "service" "templates" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "tidings.name" . }}-ready-made-templates
  labels:
    {{- include "tidings.labels" . | nindent 4 }}
    app.kubernetes.io/component: ready-made-templates
  annotations:
    # A first installation that failed is completed by an upgrade.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # Without --wait, the first attempts come before the template service is ready.
  backoffLimit: 10
  template:
    metadata:
      labels:
        {{- include "tidings.labels" . | nindent 8 }}
        app.kubernetes.io/component: ready-made-templates
    spec:
      {{- include "tidings.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: ready-made-templates
          {{- include "tidings.container" . | nindent 10 }}
          command: [tidings, init, templates]
          env:
            - { name: TIDINGS_TEMPLATES_URL, value: "http://{{ include "tidings.name" . }}-templates:8002" }
            - { name: TIDINGS_SERVICE_SECRET_FILE, value: /run/secrets/tidings/service_secret }
          resources: {{- toYaml .Values.services.templates.resources | nindent 12 }}
          volumeMounts: {{- include "tidings.mounts" . | nindent 12 }}
      {{- include "tidings.files" $names | trim | nindent 6 }}
{{- end }}
