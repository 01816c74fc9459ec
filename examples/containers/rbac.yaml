# Lets the pods of cronjob.yaml and deployment.yaml keep their locks in their own namespace.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tenure
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: tenure
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update] # `tenure list` also needs `list`.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: tenure
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: tenure
subjects:
  - kind: ServiceAccount
    name: tenure
