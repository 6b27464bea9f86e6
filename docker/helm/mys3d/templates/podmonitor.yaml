{{- $monitor := .Values.podMonitor | default dict -}}
{{- if $monitor.enabled -}}
{{- $token := required "podMonitor needs metricsTokenSecret, the name of a Secret with the key token" .Values.metricsTokenSecret -}}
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
      authorization:
        credentials: {name: {{ quote $token }}, key: token}
      relabelings:
        - {action: replace, targetLabel: job, replacement: mys3d-{{ include "mys3d.name" . }}}    # the alert rules need the prefix
{{- end }}
