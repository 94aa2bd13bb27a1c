apiVersion: v2
name: gantry-cluster
description: One RocketMQCluster, managed as a Helm release.
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.33.0-0"
