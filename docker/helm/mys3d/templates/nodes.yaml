{{- include "mys3d.refusals" . -}}
{{- $values := include "mys3d.values" . | fromJson -}}
{{- $name := include "mys3d.name" . -}}
{{- $scheme := ternary "HTTPS" "HTTP" (not (empty $values.tlsSecret)) -}}

{{- define "mys3d.nodeContainer" -}}
{{ include "mys3d.container" . }}
resources: {{- include "mys3d.resources" . | nindent 2 }}
{{- with .Values.envFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
env:
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: KUBERNETES_NODE
    valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
  {{- $own := dict "MYS3D_LOG_FORMAT" "json" "MYS3D_ADVERTISE" (printf "$(POD).%s-nodes.%s.svc" (include "mys3d.name" .) .Release.Namespace) }}
  {{- if .Values.tlsSecret }}
  {{- $own = merge $own (dict "MYS3D_CERTIFICATE" "/tls/tls.crt" "MYS3D_CERTIFICATE_KEY" "/tls/tls.key") }}
  {{- end }}
  {{- if (.Values.ingress).enabled }}
  {{- $_ := set $own "MYS3D_ENDPOINT" (printf "%s://%s" (ternary "http" "https" (empty .Values.ingress.tlsSecret)) .Values.ingress.host) }}
  {{- end }}
  {{- if .Values.caSecret }}
  {{- $_ := set $own "SSL_CERT_FILE" "/ca/ca.crt" }}
  {{- end }}
  {{- if .Values.metricsTokenSecret }}
  {{- $_ := set $own "MYS3D_ADMIN_BIND" "0.0.0.0" }}
  {{- end }}
  {{- $variables := dict "MYS3D_MACHINE" (dict "valueFrom" (dict "fieldRef" (dict "fieldPath" "spec.nodeName"))) }}
  {{- range $name, $from := dict "MYS3D_ACCESS_KEY" (list .Values.rootKeySecret "access_key") "MYS3D_SECRET_KEY" (list .Values.rootKeySecret "secret_key") "MYS3D_METRICS_TOKEN" (list .Values.metricsTokenSecret "token") }}
  {{- if first $from }}
  {{- $_ := set $variables $name (dict "valueFrom" (dict "secretKeyRef" (dict "name" (first $from) "key" (last $from)))) }}
  {{- end }}
  {{- end }}
  {{- range list $own (.Values.environment | default dict) }}
  {{- range $name, $value := . }}
  {{- $_ := set $variables $name (dict "value" (include "mys3d.text" $value)) }}
  {{- end }}
  {{- end }}
  {{- /* The operator's variables replace those of the chart: server-side apply refuses a name that occurs twice. */}}
  {{- range .Values.extraEnv }}
  {{- $_ := unset $variables .name }}
  {{- end }}
  {{- range $name, $source := $variables }}
  - {{ set $source "name" $name | toJson }}
  {{- end }}
  {{- range .Values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: state, mountPath: /state}
  - {name: tokens, mountPath: /tokens}
  - {name: temporary, mountPath: /tmp}
  {{- if .Values.tlsSecret }}
  - {name: tls, mountPath: /tls, readOnly: true}
  {{- end }}
  {{- if .Values.caSecret }}
  - {name: ca, mountPath: /ca, readOnly: true}
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end -}}

apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels: {{ include "mys3d.labels" . }}
spec:
  replicas: {{ int $values.nodes }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel    # no node is ready before most of them run
  # Kubernetes would stop a pod while another is down, so the controller of rollout.yaml deletes them.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: {{ int $values.minReadySeconds }}
  selector:
    matchLabels: {{ include "mys3d.labels" . }}
  template:
    metadata:
      labels: {{ include "mys3d.labels" . }}
      annotations: {kubectl.kubernetes.io/default-container: node}
    spec:
      {{- include "mys3d.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-node
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          {{- if eq (include "mys3d.machineSpread" .) "required" }}
          whenUnsatisfiable: DoNotSchedule
          {{- if semverCompare ">=1.26.0-0" .Capabilities.KubeVersion.Version }}
          nodeTaintsPolicy: Honor
          {{- end }}
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: {{ include "mys3d.labels" . }}
        - maxSkew: 1
          topologyKey: {{ $values.zoneLabel | default "topology.kubernetes.io/zone" | quote }}
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq ($values.spread.zones | default "") "required") }}
          labelSelector:
            matchLabels: {{ include "mys3d.labels" . }}
      {{- /* On machines without the zone label the scheduler ignores all preferred constraints above, but not this. */}}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "mys3d.labels" . | fromYaml)) }}
      {{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
      affinity: {{- merge ($values.affinity | default dict) (dict "podAntiAffinity" $apart) | toYaml | nindent 8 }}
      initContainers:
        - name: zone
          command:
            - sh
            - -euc
            - mys3d kubernetes zone --label "$0" "$KUBERNETES_NODE" > /tokens/zone
            - {{ $values.zoneLabel | quote }}
          {{- include "mys3d.nodeContainer" . | nindent 10 }}
            {{- if $values.zoneLabel }}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- end }}
        # A pod without a member waits here, until the controller lets it found the cluster, or someone gives it a token.
        - name: token
          command:
            - sh
            - -euc
            - |
              if [ -e /data/removed ]; then
                touch /tokens/rejoin
              elif [ -e /data/identity ]; then
                exit 0
              fi
              echo "$POD waits for a token. If no reason follows, see the log of deployment/${POD%-*}-rollout"
              trap 'exit 1' TERM
              until [ -s /tokens/token ] || [ -s /tokens/found ]; do
                if [ -e /tokens/reason ]; then mv /tokens/reason /tokens/told; cat /tokens/told; fi
                sleep 1
              done
          {{- include "mys3d.nodeContainer" . | nindent 10 }}
      containers:
        - name: node
          # At exit code 99 the controller replaces the pod, so that its init container waits again. A token has three
          # attempts, and the permission to found a cluster is valid for one volume.
          command:
            - sh
            - -euc
            - |
              give_up() { echo "$POD $1, and needs a new token: docs/deploy/kubernetes.md"; exit 99; }
              if [ -e /data/removed ]; then
                rm /tokens/rejoin 2> /dev/null || give_up "was removed from its cluster"
              elif [ ! -e /data/identity ] && [ -e /tokens/token ]; then
                echo >> /tokens/attempts
                [ "$(wc -l < /tokens/attempts)" -le 3 ] || give_up "could not join"
              elif [ ! -e /data/identity ]; then
                [ -s /tokens/found ] && [ "$(cat /tokens/found)" = "$(cat /data/volume-id)" ] || give_up "has lost its data"
              fi
              if [ -z "${MYS3D_ZONE:-}" ] && [ -s /tokens/zone ]; then export MYS3D_ZONE="$(cat /tokens/zone)"; fi
              if [ -e /data/identity ] || [ -e /tokens/token ]; then export MYS3D_TOKEN_FILE=/tokens/token; fi
              if [ -e /tokens/replace ] && { [ ! -e /data/identity ] || [ -e /data/removed ]; }; then
                member=$(cat /tokens/replace)
                exec mys3d-entrypoint start --replace "${member:-$POD}"
              fi
              exec mys3d-entrypoint start
          ports:
            - {name: s3, containerPort: 9000}
            - {name: admin, containerPort: 9001}
            - {name: peers, containerPort: 9002}
          # Half an hour to copy the registry or to replay the journal. Then: is it alive, and should it get requests?
          startupProbe:
            httpGet: {path: /_mys3d/health/live, port: s3, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /_mys3d/health/live, port: s3, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /_mys3d/health/ready, port: s3, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}    # meanwhile clients learn to go elsewhere
          {{- include "mys3d.nodeContainer" . | nindent 10 }}
      volumes:
        - {name: tokens, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: temporary, emptyDir: {}}
        {{- if $values.zoneLabel }}
        - name: account    # only the init container `zone` mounts it
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with $values.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}}}
        {{- end }}
        {{- with $values.caSecret }}
        - {name: ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- range $values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ include "mys3d.text" $values.storage.size | quote }}}}
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-node
  labels: {{ include "mys3d.labels" . }}
automountServiceAccountToken: false
{{- if $values.zoneLabel }}
---
# A pod reads the labels of the machine that it runs on.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "mys3d.clusterWideName" . }}
  labels: {{ include "mys3d.labels" . }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "mys3d.clusterWideName" . }}
  labels: {{ include "mys3d.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "mys3d.clusterWideName" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-node, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
