{{- $ingress := .Values.ingress | default dict -}}
{{- if $ingress.enabled -}}
{{- $host := required "ingress.host has to name the host at which clients reach S3" $ingress.host -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "mys3d.name" . | quote }}
  labels: {{ include "mys3d.labels" . }}
  {{- with $ingress.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ include "mys3d.name" . | quote }}, port: {name: s3}}}
{{- end }}
