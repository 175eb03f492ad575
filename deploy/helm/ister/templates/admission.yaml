{{- /* Values of an older release lack the key (helm upgrade --reuse-values). */}}
{{- $isWanted := ne (toString .Values.admissionPolicy) "false" }}
{{- if and $isWanted (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "ister.name" . }}
{{- $policy := printf "%s.%s.size" .Release.Namespace $name }}
# helm rollback and helm template write a size without a look at the cluster. So the API server itself refuses a
# change of version that changes the size, and under autoscale any manifest that does. The operator and kubectl scale
# use the subresource scale, which this policy does not match.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], resourceNames: [{{ $name }}], operations: [UPDATE]}
  variables:
    - name: keepsImage
      expression: >-
        object.spec.template.spec.containers.filter(c, c.name == 'broker').map(c, c.image) ==
        oldObject.spec.template.spec.containers.filter(c, c.name == 'broker').map(c, c.image)
    - name: keepsRelease
      expression: >-
        object.metadata.?labels[?'app.kubernetes.io/version'] == oldObject.metadata.?labels[?'app.kubernetes.io/version']
    - name: isAutoscaled
      expression: >-
        [object, oldObject].exists(o, o.metadata.?annotations[?'ister-mq.io/autoscale'].hasValue())
  validations:
    - expression: object.spec.replicas == oldObject.spec.replicas || !variables.isAutoscaled
      messageExpression: >-
        'autoscale sets the number of brokers, and this would change it from ' + string(oldObject.spec.replicas) +
        ' to ' + string(object.spec.replicas) + '. Repeat a helm upgrade, and use one in place of a rollback. ' +
        'For manifests, see Autoscaling in docs/operate/kubernetes.md'
    - expression: object.spec.replicas == oldObject.spec.replicas || (variables.keepsImage && variables.keepsRelease)
      messageExpression: >-
        'this changes the version, and also the number of brokers from ' + string(oldObject.spec.replicas) + ' to ' +
        string(object.spec.replicas) + '. Change the version with the value replicas=' +
        string(oldObject.spec.replicas) + ' (in place of a rollback, upgrade to the earlier version), or scale first'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy | quote }}
  labels: {{- include "ister.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy | quote }}
  validationActions: [Deny]
{{- end }}
