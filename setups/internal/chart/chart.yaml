# Made from the chart by `make chart REWRITE=1`; do not change it by hand.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ister-broker
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ister-broker
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ister-broker}
subjects: [{kind: ServiceAccount, name: ister-broker, namespace: "apps"}]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ister-operator}
subjects: [{kind: ServiceAccount, name: ister-operator, namespace: "apps"}]
---
# The first container of a broker's pod has this. The broker has it only if it accepts tokens of service accounts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ister-broker
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [ister], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: ["ister-join"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [ister], verbs: [get]}
  # A Role reaches only its own namespace. When that is deleted, the operator lets every broker go.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update, delete]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: ["ister-join"]
    verbs: [get, update]
  - {apiGroups: [""], resources: [configmaps], resourceNames: [ister-ca], verbs: [get, update]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
---
# The zone of a pod is written on its machine only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: apps-ister-zones
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: apps-ister-zones
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: apps-ister-zones}
subjects: [{kind: ServiceAccount, name: ister-broker, namespace: "apps"}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ister
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
    app.kubernetes.io/component: broker
  annotations:
    # The operator raises the volume claims to this size.
    ister-mq.io/volume-size: "100Gi"
    # The value replicas that was last given. By it, an upgrade tells a new size from one that is only repeated.
    ister-mq.io/given-replicas: ""
spec:
  # This is the wanted size. Pods that are too many are told to end, and end once their data has moved: see preStop.
  replicas: 3
  serviceName: ister-peers
  # After an outage of all pods no broker can be ready before a majority runs.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: ister
      app.kubernetes.io/instance: "ister"
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ister
        app.kubernetes.io/instance: "ister"
        app.kubernetes.io/component: broker
    spec:
      serviceAccountName: ister-broker
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # A broker ends within ten seconds. The rest is for the data of one that leaves for good.
      terminationGracePeriodSeconds: 86400
      # The scheduler ignores both spread constraints for a machine without a zone label. The anti-affinity holds there too.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: broker
                  app.kubernetes.io/instance: ister
                  app.kubernetes.io/name: ister
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: ister
              app.kubernetes.io/instance: "ister"
              app.kubernetes.io/component: broker
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: ister
              app.kubernetes.io/instance: "ister"
              app.kubernetes.io/component: broker
      initContainers:
        # Decides whether this broker forms the cluster or joins it, and gives it its rack and its join token.
        - name: before-start
          image: "ister:0.6.0"
          imagePullPolicy: IfNotPresent
          args:
            - operate
            - before-start
            - --stateful-set=ister
            - --data-dir=/data/ister
            - --write=/run/ister
            - --raft-address=$(POD_NAME).ister-peers.apps.svc.cluster.local:7650
            - --peers=ister-peers.apps.svc.cluster.local:7650
            - --machine=$(MACHINE)
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: MACHINE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/ister}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: broker
          image: "ister:0.6.0"
          imagePullPolicy: IfNotPresent
          args:
            - broker
            - --data-dir=/data/ister
            - --config-file=/run/ister/broker.yaml
            - --auto-join
            - --join-token-file=/run/ister/join-token
            - --broker-addr=0.0.0.0:6650
            - --admin-addr=0.0.0.0:50051
            - --raft-addr=0.0.0.0:7650
            - --prom-exporter=0.0.0.0:9040
            - --advertised-broker-addr=$(POD_NAME).ister-peers.apps.svc.cluster.local:6650
            - --advertised-admin-addr=$(POD_NAME).ister-peers.apps.svc.cluster.local:50051
            - --advertised-raft-addr=$(POD_NAME).ister-peers.apps.svc.cluster.local:7650
            - --allowed-hosts=ister,ister.apps,ister.apps.svc,ister.apps.svc.cluster.local
            - --voters=3
            - --default-replication-factor=3
            - --log-format=json
            - --insecure
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ISTER_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: kafka, containerPort: 6650}
            - {name: admin, containerPort: 50051}
            - {name: raft, containerPort: 7650}
            - {name: metrics, containerPort: 9040}
          # Alive: the process answers. It may read its logs after a crash for long.
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          # Ready: a member of the cluster, acknowledged by its controller, with its replicas open. It stays ready if
          # the quorum is lost, since the Service would otherwise have no endpoint while records still flow.
          readinessProbe:
            httpGet: {path: "/readyz?exclude=quorum", port: admin, scheme: HTTP}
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
                  - --operator=http://ister-operator.apps.svc.cluster.local:8080
                  - --restart-wait=15m
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/ister, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: run, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        - name: api-access
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: ister
          app.kubernetes.io/instance: "ister"
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "100Gi"}}
---
# Follows the replication factor: so many brokers may be away that every partition still takes writes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ister
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: ister
      app.kubernetes.io/instance: "ister"
      app.kubernetes.io/component: broker
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ister-brokers
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: ister
      app.kubernetes.io/instance: "ister"
      app.kubernetes.io/component: broker
  policyTypes: [Ingress]
  ingress:
    # Between brokers.
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: ister, app.kubernetes.io/instance: "ister", app.kubernetes.io/component: broker}}}]
    # The operator asks how the cluster is.
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: ister, app.kubernetes.io/instance: "ister", app.kubernetes.io/component: operator}}}]
      ports: [{port: admin}]
    - ports:
        - port: kafka
    - ports: [{port: admin}]
    # Without logins, whoever reaches the admin port reads the same metrics there.
    - ports: [{port: metrics}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: ister
      app.kubernetes.io/instance: "ister"
      app.kubernetes.io/component: operator
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: ister, app.kubernetes.io/instance: "ister", app.kubernetes.io/component: broker}}}]
      ports: [{port: http}]
---
# Takes brokers out of the cluster before their pods end, and keeps the join token good.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
    app.kubernetes.io/component: operator
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: ister
      app.kubernetes.io/instance: "ister"
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ister
        app.kubernetes.io/instance: "ister"
        app.kubernetes.io/component: operator
    spec:
      serviceAccountName: ister-operator
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # In a namespace that is deleted, the operator stays until the brokers are gone. Otherwise it ends at once.
      terminationGracePeriodSeconds: 60
      containers:
        - name: operator
          image: "ister:0.6.0"
          imagePullPolicy: IfNotPresent
          args:
            - operate
            - --stateful-set=ister
            - --listen=0.0.0.0:8080
            - --join-secret=ister-join
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: http, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          volumeMounts:
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: api-access
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
---
apiVersion: v1
kind: Service
metadata:
  name: ister-operator
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
spec:
  # The operator is reached while it ends, too.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/component: operator
  ports:
    - {name: http, port: 8080, targetPort: http}
---
# Gives every broker its host name. One that is starting or ending is reached by the others, too.
apiVersion: v1
kind: Service
metadata:
  name: ister-peers
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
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
  name: ister
  namespace: "apps"
  labels:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: "ister-0.6.0"
    app.kubernetes.io/component: broker
spec:
  selector:
    app.kubernetes.io/name: ister
    app.kubernetes.io/instance: "ister"
    app.kubernetes.io/component: broker
  ports:
    - {name: kafka, port: 6650, targetPort: kafka}
    - {name: admin, port: 50051, targetPort: admin}
    - {name: metrics, port: 9040, targetPort: metrics}
