deletionProtection: { enabled: false }
keyValidation: { enabled: false }
roles: { enabled: false }
