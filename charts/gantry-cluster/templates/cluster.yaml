{{- $name := .Values.name | default .Release.Name }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,34}[a-z0-9])?$" $name) }}
{{- fail (printf "name %s: a cluster's name must have at most 36 lower-case letters, digits and dashes and begin with a letter; set `name`" $name) }}
{{- end }}
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: gantry
    app.kubernetes.io/instance: {{ $name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
    helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
spec:
  {{- merge (dict) .Values.spec (dict "version" .Chart.AppVersion) | toYaml | nindent 2 }}
