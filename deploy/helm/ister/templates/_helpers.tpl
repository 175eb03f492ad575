{{- define "ister.name" -}}
{{- if contains "ister" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-ister" (.Release.Name | trunc 34 | trimSuffix "-") }}{{ end }}
{{- end }}

{{- define "ister.selector" -}}
app.kubernetes.io/name: ister
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "ister.labels" -}}
{{ include "ister.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "ister.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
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

{{- define "ister.podSecurity" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- /* What lets a container speak with the Kubernetes API. The broker's own container does not get it. */}}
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

{{- /* How many brokers may be away at the same time: as many as topics and the quorum can do without. */}}
{{- define "ister.mayBeAway" -}}
{{- $copies := div (sub (int .Values.replicationFactor) 1) 2 -}}
{{- $votes := div (sub (int .Values.voters) 1) 2 -}}
{{- max 1 (min $copies $votes) -}}
{{- end }}

{{- /* Seconds of a duration such as 90s, 15m or 24h. */}}
{{- define "ister.seconds" -}}
{{- $number := regexFind "^[0-9]+" . | int -}}
{{- mul $number (get (dict "s" 1 "m" 60 "h" 3600) (regexFind "[smh]$" .)) -}}
{{- end }}
