{{- $name := include "ister.name" . }}
# Gives every broker its host name. One that is starting or ending is reached by the others, too.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "ister.selector" . | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: kafka, port: 6650, targetPort: kafka}
    - {name: admin, port: 50051, targetPort: admin}
    - {name: raft, port: 7650, targetPort: raft}
---
# What clients are given to start with: any broker that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
    app.kubernetes.io/component: broker
spec:
  selector: {{- include "ister.selector" . | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: kafka, port: 6650, targetPort: kafka}
    - {name: admin, port: 50051, targetPort: admin}
    {{- if include "ister.hasMetricsPort" . }}
    - {name: metrics, port: 9040, targetPort: metrics}
    {{- end }}
    {{- range $gateway, $port := include "ister.gateways" . | fromYaml }}
    - {name: {{ $gateway }}, port: {{ $port }}, targetPort: {{ $gateway }}}
    {{- end }}
{{- if .Values.external.enabled }}
{{- range $ordinal := until (int .Values.external.brokersMax) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $ordinal }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" $ | nindent 4 }}
  {{- with $.Values.external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{- if not (kindIs "invalid" $value) }}
    {{ $key | quote }}: {{ include "ister.text" $value | replace "{ordinal}" (toString $ordinal) | quote }}
    {{- end }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $.Values.external.type }}
  # A broker that ends serves until others do, and is reached meanwhile.
  publishNotReadyAddresses: true
  externalTrafficPolicy: {{ $.Values.external.trafficPolicy | default (ternary "Cluster" "Local" (eq $.Values.external.type "NodePort")) }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $ordinal }}
  ports:
    - name: kafka
      targetPort: external
      {{- if eq $.Values.external.type "NodePort" }}
      port: 9094
      nodePort: {{ add $.Values.external.port $ordinal }}
      {{- else }}
      port: {{ $.Values.external.port }}
      {{- end }}
{{- end }}
{{- end }}
