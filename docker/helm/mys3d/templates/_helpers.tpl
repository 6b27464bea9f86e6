{{/*
The values, with the defaults of those that the chart of release 0.2 did not have: `helm upgrade --reuse-values` does not
read values.yaml.
*/}}
{{- define "mys3d.values" -}}
{{- $values := deepCopy .Values.AsMap -}}
{{- $defaults := dict "zoneLabel" "topology.kubernetes.io/zone" "scaleDownPolicy" true "minReadySeconds" 30 "spread" dict -}}
{{- range $name, $default := $defaults -}}
{{- if not (hasKey $values $name) }}{{ $_ := set $values $name $default }}{{ end -}}
{{- end -}}
{{- toJson $values -}}
{{- end -}}

{{/* A value as text. Helm reads numbers as floats, and would print 10000000 as 1e+07. */}}
{{- define "mys3d.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if not (kindIs "invalid" .) }}{{ toJson . }}{{ end -}}
{{- end -}}

{{/*
The name of the StatefulSet, with which all other names begin. A subchart has the release of its parent, but gets no other
name by itself: an existing release would lose its claims.
*/}}
{{- define "mys3d.name" -}}
{{- $suffixed := ternary .Release.Name (printf "%s-%s" .Release.Name .Values.nameOverride) (empty .Values.nameOverride) -}}
{{- .Values.fullnameOverride | default $suffixed -}}
{{- end -}}

{{- define "mys3d.labels" -}}
{app.kubernetes.io/name: mys3d, app.kubernetes.io/instance: {{ include "mys3d.name" . | quote }}}
{{- end -}}

{{- define "mys3d.controllerLabels" -}}
{app.kubernetes.io/name: mys3d-rollout, app.kubernetes.io/instance: {{ include "mys3d.name" . | quote }}}
{{- end -}}

{{/* Of objects that do not belong to a namespace. A namespace has no dot in its name, so two releases never collide. */}}
{{- define "mys3d.clusterWideName" -}}
mys3d.{{ .Release.Namespace }}.{{ include "mys3d.name" . }}
{{- end -}}

{{- define "mys3d.tag" -}}
{{- include "mys3d.text" .Values.image.tag | default .Chart.AppVersion -}}
{{- end -}}

{{/* What all containers have in common. */}}
{{- define "mys3d.container" -}}
image: "{{ .Values.image.repository }}:{{ include "mys3d.tag" . }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* What all pods have in common. */}}
{{- define "mys3d.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.imagePullSecrets | default (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The variable with the declared file. Kubernetes would expand $(NAME) and $$ in it, so JSON escapes each dollar sign. */}}
{{- define "mys3d.declaration" -}}
{{- $scheme := ternary "http" "https" (empty .Values.tlsSecret) -}}
{{- $endpoint := printf "%s://%s.%s.svc:%d" $scheme (include "mys3d.name" .) .Release.Namespace (int .Values.service.port) -}}
{{- $secrets := .Values.declaredSecrets | default dict -}}
{{- $all := dict "file" .Values.declared "secrets" $secrets "applications" (.Values.applicationSecrets | default list) "endpoint" $endpoint -}}
env:
  - {name: DECLARATION, value: {{ toJson $all | replace "$" `\u0024` | toJson }}}
{{- end -}}

{{/* The resources of a node, always with a memory limit. */}}
{{- define "mys3d.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) -}}
{{- $limits := $resources.limits | default dict -}}
{{- if not $limits.memory -}}
{{- $request := include "mys3d.text" (($resources.requests).memory | default 0) -}}
{{- $unit := regexFind "[A-Za-z]*$" $request -}}
{{- $bytes := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $mebibytes := divf (mulf 2 (trimSuffix $unit $request | float64) (get $bytes $unit)) 1048576 | ceil | int64 -}}
{{- $_ := set $resources "limits" (set $limits "memory" (printf "%dMi" (max 1024 $mebibytes))) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{/*
"required" or "preferred". Pods with local volumes cannot move, so a release that was installed without the requirement
does not get it. Before Kubernetes 1.26 the scheduler would count machines that the pods do not tolerate.
*/}}
{{- define "mys3d.machineSpread" -}}
{{- $spread := (.Values.spread).machines | default "auto" -}}
{{- if eq $spread "auto" -}}
{{- $spread = ternary "required" "preferred" (and .Release.IsInstall (semverCompare ">=1.26.0-0" .Capabilities.KubeVersion.Version)) -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "mys3d.name" .) -}}
{{- range dig "spec" "template" "spec" "topologySpreadConstraints" list $running -}}
{{- if and (eq .topologyKey "kubernetes.io/hostname") (eq .whenUnsatisfiable "DoNotSchedule") }}{{ $spread = "required" }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $spread -}}
{{- end -}}

{{/* Refuses an upgrade that would do harm, before anything is changed. */}}
{{- define "mys3d.refusals" -}}
{{- $name := include "mys3d.name" . -}}
{{- if and (ne $name .Release.Name) (gt (len $name) 52) -}}
{{- fail (printf "the name of a StatefulSet has at most 52 characters, and %s has %d: set a shorter fullnameOverride" $name (len $name)) -}}
{{- end -}}
{{- /* .Release is the only dictionary that all subcharts share. */ -}}
{{- with get .Release (printf "mys3d/%s" $name) -}}
{{- fail (printf "the subcharts %s and %s would both be called %s: give the new one a nameOverride" . $.Chart.Name $name) -}}
{{- end -}}
{{- $_ := set .Release (printf "mys3d/%s" $name) .Chart.Name -}}
{{- if and .Values.applicationSecrets (not .Values.declared) -}}
{{- fail "applicationSecrets names access keys of the value `declared`, which is empty" -}}
{{- end -}}
{{- $data := get (.Values.environment | default dict) "MYS3D_DATA" -}}
{{- range .Values.extraEnv }}{{ if eq .name "MYS3D_DATA" }}{{ $data = .value }}{{ end }}{{ end -}}
{{- if and $data (ne (clean (toString $data)) "/data") -}}
{{- fail (printf "MYS3D_DATA is %v, but a pod that restarts looks for its node in /data: remove that variable. If nodes have run with it, move their files to /data first" $data) -}}
{{- end -}}
{{- $tag := include "mys3d.tag" . -}}
{{- $own := semver .Chart.AppVersion -}}
{{- $isVersion := regexMatch "^v?(0|[1-9][0-9]{0,8})(\\.(0|[1-9][0-9]{0,8})){1,2}$" $tag -}}
{{- if semverCompare (printf ">=0.1.0, <%d.%d.0" $own.Major $own.Minor) (ternary $tag .Chart.AppVersion $isVersion) -}}
{{- fail (printf "this chart needs an image of its own release, and image.tag is %s: add --set image.tag=%s" $tag .Chart.AppVersion) -}}
{{- end -}}
{{- $nodes := int .Values.nodes -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $running := dig "spec" "replicas" 0 $set | int -}}
{{- $needed := dig "data" "needed" $running (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-rollout" $name)) | int -}}
{{- if and $set (eq $running 0) (gt $nodes 0) (lt $nodes $needed) -}}
{{- fail (printf "nodes=%d would leave out %s-%d, which was not known to be empty when the nodes were stopped: set nodes=%d, and scale down from there. See docs/deploy/kubernetes.md" $nodes $name (sub $needed 1) $needed) -}}
{{- end -}}
{{- if and (gt $nodes 0) (lt $nodes $running) (lt $nodes $needed) -}}
{{- $pod := printf "%s-%d" $name (sub (min $needed $running) 1) -}}
{{- fail (printf "nodes=%d would take away %s, which is not known to be empty. Run `kubectl -n %s exec %s -c node -- mys3d leave --yes`, and try again a minute after `mys3d status` has stopped showing it. For a pod that is down, or a release with the chart of 0.2, see docs/deploy/kubernetes.md" $nodes $pod .Release.Namespace $pod) -}}
{{- end -}}
{{- /* Server-side apply, which Helm 4 uses, cannot remove the defaults that Kubernetes has added for RollingUpdate. */ -}}
{{- range dig "metadata" "managedFields" list $set -}}
{{- if and (eq .operation "Apply") $set.spec.updateStrategy.rollingUpdate -}}
{{- fail (printf `the update strategy has to be changed first, which restarts nothing: kubectl -n %s patch statefulset %s -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'` $.Release.Namespace $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
