# Kubernetes may start two pods for one firing. With tenure, the backup succeeds once. Needs rbac.yaml.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/London
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          serviceAccountName: tenure
          restartPolicy: Never
          containers:
            - name: backup
              image: registry.example/backup # Replace with your image, built with the Dockerfile.
              command:
                - /usr/local/bin/tenure
                - run
                - --schedule # The same schedule and zone as above.
                - "0 3 * * *"
                - --tz
                - Europe/London
                - --at-most=2h
                - --wait=3h
                - nightly
                - --
                - /usr/local/bin/backup
              env:
                - name: TENURE_STORE
                  value: kubernetes://
              securityContext:
                runAsNonRoot: true
                runAsUser: 65532
                allowPrivilegeEscalation: false
