rbac: { namespaces: true }
