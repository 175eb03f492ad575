{{- $name := include "ister.name" . }}
{{- range $who := list "broker" "operator" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-{{ $who }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" $ | nindent 4 }}
  {{- with and (eq $who "broker") (include "ister.strings" ($.Values.remoteStore).serviceAccountAnnotations) }}
  annotations: {{- . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-{{ $who }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-{{ $who }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}-{{ $who }}, namespace: {{ $.Release.Namespace | quote }}}]
---
{{- end }}
# The first container of a broker's pod has this. The broker has it only if it accepts tokens of service accounts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-broker
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ concat (list (printf "%s-join" $name)) (ternary (list (include "ister.caSecret" .)) list .Values.tls.enabled) | toJson }}
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-operator
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  {{- if include "ister.autoscale" . }}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [update]}
  {{- end }}
  # A Role reaches only its own namespace. When that is deleted, the operator lets every broker go.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update, delete]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ concat (list (printf "%s-join" $name)) (ternary (list (include "ister.caSecret" .)) list .Values.tls.enabled) | toJson }}
    verbs: [get, update]
  {{- if .Values.logins.enabled }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ include "ister.adminSecret" . | quote }}], verbs: [get]}
  {{- end }}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-ca], verbs: [get, update]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
{{- if .Values.racks.fromZones }}
---
# The zone of a pod is written on its machine only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-zones
  labels: {{- include "ister.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-zones
  labels: {{- include "ister.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Namespace }}-{{ $name }}-zones}
subjects: [{kind: ServiceAccount, name: {{ $name }}-broker, namespace: {{ .Release.Namespace | quote }}}]
{{- end }}
