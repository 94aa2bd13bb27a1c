apiVersion: v2
name: gantry-operator
description: Runs Apache RocketMQ-compatible clusters declared as RocketMQCluster.
type: application
version: 1.0.0
appVersion: "1.0.0"
kubeVersion: ">=1.30.0-0"
dependencies:
  - name: gantry-crds
    version: 1.0.0
    repository: file://../gantry-crds
    condition: crds.enabled
