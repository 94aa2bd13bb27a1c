apiVersion: v2
name: gantry-crds
description: Gantry's CRDs, admission policies and user-facing roles. Upgrading updates the CRDs, and uninstalling keeps them and the policies.
type: application
version: 1.0.0
appVersion: "1.0.0"
kubeVersion: ">=1.30.0-0"
