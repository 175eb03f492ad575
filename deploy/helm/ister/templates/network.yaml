{{- if .Values.networkPolicy.enabled }}
{{- $brokers := printf "podSelector: {matchLabels: {app.kubernetes.io/name: ister, app.kubernetes.io/instance: %q, app.kubernetes.io/component: broker}}" .Release.Name }}
{{- $operator := $brokers | replace "component: broker" "component: operator" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ister.name" . }}-brokers
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ister.selector" . | nindent 6 }}
      app.kubernetes.io/component: broker
  policyTypes: [Ingress]
  ingress:
    # Between brokers.
    - from: [{ {{- $brokers }}}]
    # The operator asks how the cluster is.
    - from: [{ {{- $operator }}}]
      ports: [{port: admin}]
    - ports:
        - port: kafka
        {{- range $gateway, $port := include "ister.gateways" . | fromYaml }}
        - port: {{ $gateway }}
        {{- end }}
        {{- if .Values.external.enabled }}
        - port: external
        {{- end }}
      {{- with .Values.networkPolicy.clientsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: admin}]
      {{- with .Values.networkPolicy.adminFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if .Values.networkPolicy.metricsFrom }}
    - ports: [{port: metrics}]
      from: {{- toYaml .Values.networkPolicy.metricsFrom | nindent 8 }}
    {{- else }}
    {{- if .Values.monitoring.serviceMonitor.enabled }}
    # The Prometheus operator gives its pods these labels.
    - ports: [{port: metrics}]
      from:
        - namespaceSelector: {}
          podSelector:
            matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [prometheus, prometheus-agent]}]
    {{- end }}
    {{- if not .Values.logins.enabled }}
    # Without logins, whoever reaches the admin port reads the same metrics there.
    - ports: [{port: metrics}]
      {{- with .Values.networkPolicy.adminFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ister.name" . }}-operator
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ister.selector" . | nindent 6 }}
      app.kubernetes.io/component: operator
  policyTypes: [Ingress]
  ingress:
    - from: [{ {{- $brokers }}}]
      ports: [{port: http}]
{{- end }}
