{{- $monitor := .Values.podMonitor | default dict -}}
{{- if $monitor.enabled -}}
{{- $token := required "podMonitor needs metricsTokenSecret, the name of a Secret with the key token" .Values.metricsTokenSecret -}}
{{- $tls := dig "MYS3D_ADMIN_TLS" "" (.Values.environment | default dict) -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "MYS3D_ADMIN_TLS" }}{{ $tls = .value }}{{ end -}}
{{- end -}}
{{- $isTls := has ($tls | toString | lower) (list "1" "true") -}}
{{- if and $isTls (not $monitor.tlsConfig) -}}
{{- fail "with MYS3D_ADMIN_TLS, podMonitor needs tlsConfig, so that Prometheus uses HTTPS and can check the certificate" -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "mys3d.name" . | quote }}
  labels: {{ merge (dict) ($monitor.labels | default dict) (include "mys3d.labels" . | fromYaml) | toJson }}
spec:
  selector:
    matchLabels: {{ include "mys3d.labels" . }}
  podMetricsEndpoints:
    - port: admin
      {{- with $monitor.tlsConfig }}
      scheme: https
      tlsConfig: {{ toJson . }}
      {{- end }}
      authorization:
        credentials: {name: {{ quote $token }}, key: token}
      relabelings:
        - {action: replace, targetLabel: job, replacement: mys3d-{{ include "mys3d.name" . }}}    # the alert rules need the prefix
{{- end }}
