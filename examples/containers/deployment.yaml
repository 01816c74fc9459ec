# One replica runs the scheduler, and the other takes over when it stops. Needs rbac.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: scheduler
spec:
  replicas: 2
  selector:
    matchLabels:
      app: scheduler
  template:
    metadata:
      labels:
        app: scheduler
    spec:
      serviceAccountName: tenure
      # Longer than the scheduler takes to stop, so that tenure can resign before it is killed.
      terminationGracePeriodSeconds: 30
      containers:
        - name: scheduler
          image: registry.example/scheduler # Replace with your image, built with the Dockerfile.
          command:
            - /usr/local/bin/tenure
            - elect
            - --ttl=30s
            - --grace=5s
            - scheduler
            - --
            - /usr/local/bin/scheduler
          env:
            - name: TENURE_STORE
              value: kubernetes://
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            allowPrivilegeEscalation: false
