{{- $values := include "mys3d.values" . | fromJson -}}
{{- $set := include "mys3d.name" . -}}
{{- $name := printf "%s-rollout" $set -}}
# Lets new pods join, and replaces outdated ones, each when it is safe. Its pod is ready while all are up to date and one
# could be stopped.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ include "mys3d.controllerLabels" . }}
spec:
  replicas: 1
  # Never two ready ones, which would widen the budget. Recreate would wait for a pod on a dead machine.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  progressDeadlineSeconds: 2147483647    # none: a rollout takes as long as nodes need to catch up
  selector:
    matchLabels: {{ include "mys3d.controllerLabels" . }}
  template:
    metadata:
      labels: {{ include "mys3d.controllerLabels" . }}
      # It starts again at each change, and is not ready then: so `helm upgrade --wait` waits for the rollout.
      annotations: {checksum/values: {{ toJson $values | sha256sum | quote }}}
    spec:
      {{- include "mys3d.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: controller
          {{- include "mys3d.container" . | nindent 10 }}
          command: [mys3d, kubernetes, rollout, {{ .Release.Namespace | quote }}, {{ quote $set }}, /tmp/ready]
          {{- if $values.declared }}
          {{- include "mys3d.declaration" . | nindent 10 }}
          {{- end }}
          readinessProbe:
            exec: {command: [sh, -c, 'test -n "$(find /tmp/ready -newermt "8 seconds ago")"']}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          resources:
            requests: {cpu: 20m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: temporary, mountPath: /tmp}
      volumes:
        - {name: temporary, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
---
# The controller's pod counts too, so no node is evicted while it is not ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote $set }}
  labels: {{ include "mys3d.labels" . }}
spec:
  maxUnavailable: 1
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  unhealthyPodEvictionPolicy: AlwaysAllow    # else the controller's pod would block the drain of its machine
  {{- end }}
  selector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [mys3d, mys3d-rollout]}
      - {key: app.kubernetes.io/instance, operator: In, values: [{{ quote $set }}]}
---
# The controller writes here what it waits for (`state`), how many pods hold data or votes (`needed`), and what has
# become of the declared file (`declared`).
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ include "mys3d.controllerLabels" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{ include "mys3d.controllerLabels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{ include "mys3d.controllerLabels" . }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $set }}], verbs: [get]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], resourceNames: [{{ quote $set }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}], verbs: [get, patch]}
  # The marker, which is no part of the release and outlives it. With server-side apply, `create` applies to one name.
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $set }}-cluster], verbs: [get, create, patch]}
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list]}
  {{- /* More than there are: a rollback to fewer nodes changes this list even if it is refused. */}}
  {{- $pods := list }}
  {{- range until (max 32 (int $values.nodes) | int) }}
  {{- $pods = append $pods (printf "%s-%d" $set .) }}
  {{- end }}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete, patch]}
  - {apiGroups: [""], resources: [pods/exec], resourceNames: {{ toJson $pods }}, verbs: [get, create]}
  {{- if $values.declared }}
  {{- range $values.declaredSecrets }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote .name }}], verbs: [get]}
  {{- end }}
  {{- range $values.applicationSecrets }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote .name }}], verbs: [get, create, patch]}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "mys3d.controllerLabels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- if and $values.scaleDownPolicy (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
---
# `helm upgrade` refuses this by itself. Here it is refused for `kubectl scale`, `helm rollback` and other tools.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "mys3d.clusterWideName" . }}
  labels: {{ include "mys3d.controllerLabels" . }}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $set }}]
  variables:
    - {name: wanted, expression: "has(object.spec.replicas) ? object.spec.replicas : 0"}
    - {name: running, expression: "has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0"}
    - {name: needed, expression: "has(params.data) && 'needed' in params.data ? int(params.data.needed) : variables.running"}
  validations:
    - expression: >-
        variables.wanted == 0 || variables.wanted >= variables.needed ||
        (variables.running > 0 && variables.wanted >= variables.running)
      message: >-
        this would take away nodes of mys3d that are not known to be empty: run `mys3d leave --yes` in each of these pods
        first. After a stop, start as many as before. See docs/deploy/kubernetes.md
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "mys3d.clusterWideName" . }}
  labels: {{ include "mys3d.controllerLabels" . }}
spec:
  policyName: {{ include "mys3d.clusterWideName" . }}
  validationActions: [Deny]
  paramRef: {name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}, parameterNotFoundAction: Allow}
{{- end }}
