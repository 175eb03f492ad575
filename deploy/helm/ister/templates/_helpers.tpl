{{- /* The name of the StatefulSet, and the beginning of all others. Volumes are found by it, so it must never change.
The name of a Service has no dot and begins with a letter, which that of a release need not. */}}
{{- define "ister.name" -}}
{{- $release := .Release.Name | replace "." "-" -}}
{{- $name := printf "%s-ister" ($release | trunc 34 | trimSuffix "-") -}}
{{- if contains "ister" $release }}{{ $name = $release | trunc 40 | trimSuffix "-" }}{{ end -}}
{{- if .Values.fullnameOverride }}{{ $name = .Values.fullnameOverride -}}
{{- else if regexMatch "^[0-9]" $name -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- $name = printf "ister-%s" ($release | trunc 34 | trimSuffix "-") -}}
{{- end -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "ister.selector" -}}
app.kubernetes.io/name: ister
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "ister.labels" -}}
{{ include "ister.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{- define "ister.image" -}}
{{ .Values.image.repository }}:{{ include "ister.text" (.Values.image.tag | default .Chart.AppVersion) }}
{{- with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- /* The host name of a pod, as every other pod and every client in the Kubernetes cluster reaches it. */}}
{{- define "ister.podHost" -}}
$(POD_NAME).{{ include "ister.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ister.caSecret" -}}
{{ .Values.tls.caSecret | default (printf "%s-ca" (include "ister.name" .)) }}
{{- end }}

{{- define "ister.adminSecret" -}}
{{ .Values.logins.adminSecret | default (printf "%s-admin" (include "ister.name" .)) }}
{{- end }}

{{- define "ister.caKey" -}}
{{ if .Values.tls.certManager.enabled }}tls-combined.pem{{ else if .Values.tls.caSecret }}{{ .Values.tls.caKey }}{{ else }}ca.pem{{ end }}
{{- end }}

{{- define "ister.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{- /* OpenShift gives each namespace its own range of users, and refuses pods that name another. */}}
{{- define "ister.podSecurity" -}}
{{- $out := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" -}}
{{- $_ := set $out "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $isOpenShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- if kindIs "bool" .Values.openshift }}{{ $isOpenShift = .Values.openshift }}{{ end -}}
{{- if not $isOpenShift }}{{ $_ := merge $out (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}{{ end -}}
{{- range $key, $value := .Values.podSecurityContext -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $out $key }}{{ else }}{{ $_ := set $out $key $value }}{{ end -}}
{{- end -}}
{{- toYaml $out -}}
{{- end }}

{{- /* What lets a container speak with the Kubernetes API. The broker's own container gets it only for OIDC. */}}
{{- define "ister.apiAccess" -}}
- name: api-access
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 3600}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
      - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
{{- end }}

{{- define "ister.podEnv" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- end }}

{{- /* The value affinity, and a preference for machines without a broker. A requirement would rule out small clusters. */}}
{{- define "ister.affinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy -}}
{{- $anti := $affinity.podAntiAffinity | default dict -}}
{{- $labels := set (include "ister.selector" . | fromYaml) "app.kubernetes.io/component" "broker" -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) -}}
{{- $key := "preferredDuringSchedulingIgnoredDuringExecution" -}}
{{- $preferred := append (get $anti $key | default list) (dict "weight" 100 "podAffinityTerm" $term) -}}
{{- set $affinity "podAntiAffinity" (set $anti $key $preferred) | toYaml -}}
{{- end }}

{{- /* How many brokers may be away at the same time: as many as topics and the quorum can do without. */}}
{{- define "ister.mayBeAway" -}}
{{- $copies := div (sub (int .Values.replicationFactor) 1) 2 -}}
{{- $votes := div (sub (int .Values.voters) 1) 2 -}}
{{- max 1 (min $copies $votes) -}}
{{- end }}

{{- /* Seconds of a duration such as 90s, 1h30m or 2d. */}}
{{- define "ister.seconds" -}}
{{- $sum := 0 -}}
{{- range regexFindAll "[0-9]+[smhd]" . -1 -}}
{{- $unit := get (dict "s" 1 "m" 60 "h" 3600 "d" 86400) (regexFind "[smhd]" .) -}}
{{- $sum = add $sum (mul (regexFind "[0-9]+" . | atoi) $unit) -}}
{{- end -}}
{{- $sum -}}
{{- end }}

{{- /* The same duration as Go reads it, which knows no days. */}}
{{- define "ister.duration" -}}
{{- if contains "d" . }}{{ include "ister.seconds" . }}s{{ else }}{{ . }}{{ end -}}
{{- end }}

{{- /* A value as it was written. Helm reads numbers as floats, and would write a million as 1e+06. */}}
{{- define "ister.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) (float64 .)) }}{{ int64 . }}{{ else }}{{ . }}{{ end -}}
{{- end }}

{{- /* Labels or annotations. Kubernetes wants strings, also where --set gives a number or true. */}}
{{- define "ister.strings" -}}
{{- $out := dict -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $out $key (include "ister.text" $value) }}{{ end -}}
{{- end -}}
{{- if $out }}{{ toYaml $out }}{{ end -}}
{{- end }}

{{- /* The podLabels and podAnnotations of the given values. It continues the labels of a pod template, indented. */}}
{{- define "ister.podMetadata" -}}
{{- range $key := list "name" "instance" "component" }}
{{- if hasKey ($.podLabels | default dict) (print "app.kubernetes.io/" $key) }}
{{- fail (printf "podLabels: pods are found by app.kubernetes.io/%s; leave that label out" $key) }}
{{- end }}
{{- end }}
{{- with include "ister.strings" .podLabels }}{{ . | nindent 8 }}{{ end }}
{{- with include "ister.strings" .podAnnotations }}
      annotations: {{- . | nindent 8 }}
{{- end }}
{{- end }}

{{- /* The chart's labels and those of the user. The second element of the list has the user's, which win. */}}
{{- define "ister.labelsWith" -}}
{{- $own := include "ister.labels" (first .) | fromYaml -}}
{{- include "ister.strings" (mergeOverwrite $own (last . | default dict)) -}}
{{- end }}

{{- /* What the pods of the brokers and of the operator have alike. */}}
{{- define "ister.podSpec" -}}
automountServiceAccountToken: false
securityContext: {{- include "ister.podSecurity" . | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - {{ ternary (dict "name" .) . (kindIs "string" .) | toJson }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with include "ister.strings" .Values.nodeSelector }}
nodeSelector: {{- . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The size in the claim template. Kubernetes lets nobody change it, so an installed one is kept. */}}
{{- define "ister.templateSize" -}}
{{- $size := .Values.storage.initialSize | default .Values.storage.size -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ister.name" .) -}}
{{- $size = (first .spec.volumeClaimTemplates).spec.resources.requests.storage -}}
{{- end -}}
{{- $size -}}
{{- end }}

{{- /* The value replicas, or the last one that was given if there is none. Empty: none ever was. */}}
{{- define "ister.givenReplicas" -}}
{{- if kindIs "invalid" .Values.replicas -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ister.name" .) -}}
{{- dig "metadata" "annotations" "ister-mq.io/given-replicas" "" $set -}}
{{- else -}}
{{- int .Values.replicas -}}
{{- end -}}
{{- end }}

{{- /* The value autoscale as MIN-MAX. Empty: it is off. */}}
{{- define "ister.autoscale" -}}
{{- with .Values.autoscale -}}
  {{- if not (kindIs "map" .) -}}
    {{- fail (printf "autoscale: got %v, expected bounds such as {min: 3, max: 9}, or false" .) -}}
  {{- end -}}
  {{- $min := int .min -}}
  {{- $max := int .max -}}
  {{- $floor := max $.Values.replicationFactor $.Values.voters -}}
  {{- $services := int $.Values.external.brokersMax -}}
  {{- if lt $min $floor -}}
    {{- fail (printf "autoscale.min: got %d, expected at least %d, for replicationFactor and voters. Raise it" $min $floor) -}}
  {{- else if lt $max $min -}}
    {{- fail (printf "autoscale.max: got %d, expected at least autoscale.min, which is %d. Raise it" $max $min) -}}
  {{- else if and $.Values.external.enabled (gt $max $services) -}}
    {{- fail (printf "autoscale.max: got %d, and outside clients reach only %d brokers. Raise external.brokersMax" $max $services) -}}
  {{- end -}}
  {{- printf "%d-%d" $min $max -}}
{{- end -}}
{{- end }}

{{- /* The size of the StatefulSet. An installed one changes only for a new value of replicas, and never together with
the version or under autoscale. Its size is always written, since Helm 3 resets it to 1 when a manifest drops it.
Empty: autoscale is on and no StatefulSet was found. That may be helm template, whose size would undo the operator's. */}}
{{- define "ister.replicas" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ister.name" .) -}}
{{- $isGiven := not (kindIs "invalid" .Values.replicas) -}}
{{- $given := int .Values.replicas -}}
{{- $autoscale := include "ister.autoscale" . -}}
{{- if and (not $set) $autoscale -}}
  {{- if $isGiven -}}
    {{- fail (printf "replicas: got %d together with autoscale, which sets the size. Remove one of them" $given) -}}
  {{- end -}}
{{- else if not $set -}}
  {{- ternary $given 3 $isGiven -}}
{{- else if or (not $isGiven) (eq $given (int $set.spec.replicas)) -}}
  {{- int $set.spec.replicas -}}
{{- else -}}
  {{- $size := int $set.spec.replicas -}}
  {{- $last := dig "metadata" "annotations" "ister-mq.io/given-replicas" "unknown" $set -}}
  {{- $isRepeated := eq $last (toString $given) -}}
  {{- $hasImage := eq (first $set.spec.template.spec.containers).image (include "ister.image" .) -}}
  {{- $hasRelease := eq (dig "metadata" "labels" "app.kubernetes.io/version" "" $set) .Chart.AppVersion -}}
  {{- $changesVersion := not (and $hasImage $hasRelease) -}}
  {{- $got := printf "replicas: got %d, and the StatefulSet has %d" $given $size -}}
  {{- $keep := printf "To keep the size, add --set replicas=%d" $size -}}
  {{- $scale := printf "kubectl --namespace %s scale statefulset/%s --replicas=%d" .Release.Namespace $set.metadata.name $given -}}
  {{- $isAutoscaled := or $autoscale (dig "metadata" "annotations" "ister-mq.io/autoscale" "" $set) -}}
  {{- if and (or $changesVersion $isAutoscaled) $isRepeated -}}
    {{- $size -}}
  {{- else if $isAutoscaled -}}
    {{- fail (printf "%s. While autoscale is on or being turned off, no upgrade changes the size. Add --set replicas=null" $got) -}}
  {{- else if $changesVersion -}}
    {{- fail (printf "%s. A change of version never changes the size. %s. To change it, first run: %s" $got $keep $scale) -}}
  {{- else if or $isRepeated (eq $last "unknown") -}}
    {{- fail (printf "%s. The value may be older than that size. %s. To change it, first run: %s" $got $keep $scale) -}}
  {{- else -}}
    {{- $given -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- /* Not empty if brokers serve metrics on a port without a login. With logins off, the admin port does so anyway. */}}
{{- define "ister.hasMetricsPort" -}}
{{- if or .Values.monitoring.serviceMonitor.enabled .Values.networkPolicy.metricsFrom (not .Values.logins.enabled) }}true{{ end -}}
{{- end }}

{{- /* Not empty if an OIDC issuer is this Kubernetes cluster, whose API server gives its keys only to a token. */}}
{{- define "ister.acceptsServiceAccounts" -}}
{{- $issuers := print (.Values.settings).oidc_issuer "," (.Values.settings).oidc_more_issuers -}}
{{- $accepts := regexMatch `(^|,)\s*https://kubernetes\.default\.svc\b` $issuers -}}
{{- if kindIs "bool" (.Values.oidc).serviceAccounts }}{{ $accepts = .Values.oidc.serviceAccounts }}{{ end -}}
{{- if $accepts }}true{{ end -}}
{{- end }}

{{- /* The optional ports that are on, by name. Values of an older release lack their keys (helm upgrade --reuse-values). */}}
{{- define "ister.gateways" -}}
{{- if (.Values.schemaRegistry).enabled }}
schema-registry: 8081
{{- end }}
{{- if (.Values.http).enabled }}
http: 8082
{{- end }}
{{- if (.Values.mqtt).enabled }}
mqtt: {{ ternary 8883 1883 .Values.tls.enabled }}
{{- end }}
{{- end }}

{{- /* The settings of `ister broker` that are left to the user. values.schema.json lists those that the chart sets. */}}
{{- define "ister.settings" -}}
auto_create_topics capacity_bytes_per_second client_memory_bytes clusters_file compaction_bytes_per_second
compaction_memory_bytes connections_max connections_per_address_max default_listen_host default_partitions
disk_reserve_bytes format_level group_initial_delay group_members_max http_allowed_origins log_level login_lifetime
move_bytes_per_second mqtt_dead_letter_topic mqtt_packet_bytes_max new_cluster offsets_retention oidc_audience
oidc_ca_file oidc_clock_skew oidc_issuer oidc_jwks oidc_jwks_refresh oidc_missing_audience oidc_more_issuers
oidc_principal_claim oidc_principal_prefix retired_grace scale_down_after target_load_percent transaction_timeout_max
{{- end }}

{{- /* Settings reach the broker as environment variables, and it cannot tell a misspelled one from a foreign one. */}}
{{- define "ister.checkSetting" -}}
{{- $known := regexFindAll "[a-z0-9_]+" (include "ister.settings" .) -1 -}}
{{- if not (has . $known) -}}
{{- fail (printf "settings.%s: brokers have no such setting. Correct it or set it to null; expected one of %s" . (join ", " $known)) -}}
{{- end -}}
{{- end }}
