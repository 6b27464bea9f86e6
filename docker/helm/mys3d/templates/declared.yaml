{{- /*
The controller applies the declared file, so `--wait` never waits for a hook. These Jobs only make Helm fail. Their names
change with their contents, because `kubectl apply` creates them too, and cannot change a Job.
*/ -}}
{{- define "mys3d.job" -}}
{{- $root := .root -}}
{{- $name := include "mys3d.name" $root -}}
metadata:
  labels: {app.kubernetes.io/name: mys3d-declared, app.kubernetes.io/instance: {{ quote $name }}}
spec:
  {{- include "mys3d.pod" $root | nindent 2 }}
  restartPolicy: Never
  {{- if eq .step "apply" }}
  serviceAccountName: {{ $name }}-rollout
  {{- else }}
  automountServiceAccountToken: false
  {{- end }}
  containers:
    - name: {{ .step }}
      {{- include "mys3d.container" $root | nindent 6 }}
      command: {{ concat (list "mys3d" "kubernetes" .step) .arguments | toJson }}
      {{- include "mys3d.declaration" $root | nindent 6 }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        requests: {cpu: 20m, memory: 64Mi}
        limits: {memory: 256Mi}
      volumeMounts:
        - {name: temporary, mountPath: /tmp}
  volumes:
    - {name: temporary, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
{{- end -}}

{{- $name := include "mys3d.name" . -}}
{{- $jobs := list (dict "step" "check" "hook" "pre-upgrade" "arguments" list) -}}
{{- if gt (int .Values.nodes) 0 -}}
{{- $jobs = append $jobs (dict "step" "apply" "hook" "post-install,post-upgrade" "arguments" (list .Release.Namespace $name)) -}}
{{- end -}}
{{- range ternary list $jobs (empty .Values.declared) }}
{{- $pod := include "mys3d.job" (merge (dict "root" $) .) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 48 $name | trimSuffix "-" }}-{{ .step }}-{{ sha256sum $pod | trunc 8 }}
  labels: {app.kubernetes.io/name: mys3d-declared, app.kubernetes.io/instance: {{ quote $name }}}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template: {{- nindent 4 $pod }}
{{- end }}
