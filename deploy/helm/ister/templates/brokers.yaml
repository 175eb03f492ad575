{{- $name := include "ister.name" . }}
{{- $host := include "ister.podHost" . }}
{{- $external := .Values.external }}
{{- $store := .Values.remoteStore | default dict }}
{{- $oidc := .Values.oidc | default dict }}
{{- if and $store.location $store.existingClaim }}
{{- fail "remoteStore: got both location and existingClaim, expected one of them" }}
{{- else if and (not $store.location) (or $store.credentialsSecret $store.caSecret $store.serviceAccountAnnotations) }}
{{- fail "remoteStore: got credentials or a CA without a bucket, expected location: s3://BUCKET/PREFIX" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
    app.kubernetes.io/component: broker
  annotations:
    # The operator raises the volume claims to this size.
    ister-mq.io/volume-size: {{ .Values.storage.size | quote }}
    # The value replicas that was last given. By it, an upgrade tells a new size from one that is only repeated.
    ister-mq.io/given-replicas: {{ include "ister.givenReplicas" . | quote }}
    {{- with include "ister.autoscale" . }}
    # The operator sets the size within these bounds.
    ister-mq.io/autoscale: {{ . | quote }}
    {{- end }}
spec:
  # This is the wanted size. Pods that are too many are told to end, and end once their data has moved: see preStop.
  {{- with include "ister.replicas" . }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ $name }}-peers
  # After an outage of all pods no broker can be ready before a majority runs.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "ister.selector" . | nindent 6 }}
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels: {{- include "ister.selector" . | nindent 8 }}
        app.kubernetes.io/component: broker
      {{- include "ister.podMetadata" .Values }}
    spec:
      serviceAccountName: {{ $name }}-broker
      {{- include "ister.podSpec" . | nindent 6 }}
      # A broker ends within ten seconds. The rest is for the data of one that leaves for good.
      terminationGracePeriodSeconds: {{ include "ister.seconds" .Values.waits.leave }}
      # The scheduler ignores both spread constraints for a machine without a zone label. The anti-affinity holds there too.
      affinity: {{- include "ister.affinity" . | nindent 8 }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "ister.selector" $ | nindent 14 }}
              app.kubernetes.io/component: broker
        {{- end }}
      initContainers:
        # Decides whether this broker forms the cluster or joins it, and gives it its rack and its join token.
        - name: before-start
          image: {{ include "ister.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - operate
            - before-start
            - --stateful-set={{ $name }}
            - --data-dir=/data/ister
            - --write=/run/ister
            - --raft-address={{ $host }}:7650
            - --peers={{ $name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:7650
            {{- if .Values.racks.fromZones }}
            - --machine=$(MACHINE)
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --ca-secret={{ include "ister.caSecret" . }}/{{ include "ister.caKey" . }}
            {{- end }}
            {{- if $external.enabled }}
            - --external-address={{ $external.host | default "$(MACHINE_ADDRESS)" }}:{{ $external.port }}
            {{- if eq $external.type "NodePort" }}
            - --external-port-by-ordinal
            {{- end }}
            {{- if $external.certificateSecret }}
            - --external-certificate=/run/ister-external/{{ $external.certificateKey }}
            {{- end }}
            {{- end }}
          env: {{- include "ister.podEnv" . | nindent 12 }}
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: MACHINE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          securityContext: {{- include "ister.containerSecurity" . | nindent 12 }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/ister}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: broker
          image: {{ include "ister.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - broker
            - --data-dir=/data/ister
            - --config-file=/run/ister/broker.yaml
            - --auto-join
            - --join-token-file=/run/ister/join-token
            - --broker-addr=0.0.0.0:6650
            - --admin-addr=0.0.0.0:50051
            - --raft-addr=0.0.0.0:7650
            {{- if include "ister.hasMetricsPort" . }}
            - --prom-exporter=0.0.0.0:9040
            {{- end }}
            {{- range $gateway, $port := include "ister.gateways" . | fromYaml }}
            - --{{ $gateway }}-addr=0.0.0.0:{{ $port }}
            {{- end }}
            {{- if (.Values.mqtt).enabled }}
            - {{ join "," .Values.mqtt.rules | required "mqtt.enabled needs mqtt.rules, such as sensors/#=readings" | replace "$" "$$" | print "--mqtt-rules=" | quote }}
            {{- end }}
            {{- if or $store.location $store.existingClaim }}
            - {{ $store.location | default "/remote/ister" | replace "$" "$$" | print "--remote-store=" | quote }}
            {{- end }}
            - --advertised-broker-addr={{ $host }}:6650
            - --advertised-admin-addr={{ $host }}:50051
            - --advertised-raft-addr={{ $host }}:7650
            - --allowed-hosts={{ $name }},{{ $name }}.{{ .Release.Namespace }},{{ $name }}.{{ .Release.Namespace }}.svc,{{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
            - --voters={{ .Values.voters }}
            - --default-replication-factor={{ .Values.replicationFactor }}
            - --log-format=json
            {{- if .Values.tls.enabled }}
            - --secure
            {{- end }}
            {{- if not .Values.logins.enabled }}
            - --insecure
            {{- else if not .Values.tls.enabled }}
            {{- fail "logins need TLS: set tls.enabled=true, or logins.enabled=false to serve everybody" }}
            {{- end }}
          env: {{- include "ister.podEnv" . | nindent 12 }}
            - name: ISTER_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with $store.credentialsSecret }}
            {{- range $key := list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ $key }}
              valueFrom: {secretKeyRef: {name: {{ $store.credentialsSecret | quote }}, key: {{ $key }}}}
            {{- end }}
            {{- end }}
            {{- if $store.caSecret }}
            - {name: AWS_CA_BUNDLE, value: /run/ister-store/ca.crt}
            {{- end }}
            {{- if and $oidc.caSecret (kindIs "invalid" (.Values.settings).oidc_ca_file) }}
            - {name: ISTER_OIDC_CA_FILE, value: /run/ister-oidc/ca.crt}
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            {{- include "ister.checkSetting" $key }}
            - name: ISTER_{{ upper $key }}
              value: {{ include "ister.text" $value | quote }}
            {{- end }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 6650}
            - {name: admin, containerPort: 50051}
            - {name: raft, containerPort: 7650}
            {{- if include "ister.hasMetricsPort" . }}
            - {name: metrics, containerPort: 9040}
            {{- end }}
            {{- range $gateway, $port := include "ister.gateways" . | fromYaml }}
            - {name: {{ $gateway }}, containerPort: {{ $port }}}
            {{- end }}
            {{- if $external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # Alive: the process answers. It may read its logs after a crash for long.
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ ternary "HTTPS" "HTTP" .Values.tls.enabled }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ ternary "HTTPS" "HTTP" .Values.tls.enabled }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          # Ready: a member of the cluster, acknowledged by its controller, with its replicas open. It stays ready if
          # the quorum is lost, since the Service would otherwise have no endpoint while records still flow.
          readinessProbe:
            httpGet: {path: "/readyz?exclude=quorum", port: admin, scheme: {{ ternary "HTTPS" "HTTP" .Values.tls.enabled }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # The broker serves on while this waits; then SIGTERM has it hand its leaderships over.
                command:
                  - /usr/bin/ister
                  - operate
                  - before-stop
                  - --operator=http://{{ $name }}-operator.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:8080
                  - --restart-wait={{ include "ister.duration" .Values.waits.restart }}
          securityContext: {{- include "ister.containerSecurity" . | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/ister, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $store.caSecret }}
            - {name: store-ca, mountPath: /run/ister-store, readOnly: true}
            {{- end }}
            {{- if $oidc.caSecret }}
            - {name: oidc-ca, mountPath: /run/ister-oidc, readOnly: true}
            {{- end }}
            {{- if include "ister.acceptsServiceAccounts" . }}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- end }}
            {{- if $store.existingClaim }}
            - {name: store, mountPath: /remote}
            {{- end }}
            {{- if and $external.enabled $external.certificateSecret }}
            - {name: external-certificate, mountPath: /run/ister-external, readOnly: true}
            {{- end }}
      volumes:
        - {name: run, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        {{- with $store.caSecret }}
        - {name: store-ca, secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- with $oidc.caSecret }}
        - {name: oidc-ca, secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- with $store.existingClaim }}
        - {name: store, persistentVolumeClaim: {claimName: {{ . | quote }}}}
        {{- end }}
        {{- include "ister.apiAccess" . | nindent 8 }}
        {{- if and $external.enabled $external.certificateSecret }}
        - {name: external-certificate, secret: {secretName: {{ $external.certificateSecret | quote }}, defaultMode: 0440}}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "ister.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources: {requests: {storage: {{ include "ister.templateSize" . | quote }}}}
