apiVersion: v2
name: gantry-cluster
description: One RocketMQCluster, managed as a Helm release.
type: application
version: 1.0.0
appVersion: "1.0.0"
kubeVersion: ">=1.30.0-0"
