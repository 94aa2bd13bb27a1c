{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "gantry-operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gantry-operator.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "gantry-operator.selector" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    # Keeps the `namespace` label of per-cluster metrics, which Prometheus would replace with the operator's namespace.
    honorLabels: true
{{- end }}
