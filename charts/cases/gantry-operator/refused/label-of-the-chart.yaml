# says: podLabels: the label app.kubernetes.io/name is set by the chart; remove it
podLabels: { app.kubernetes.io/name: mine }
