# This example has not been run on a real Kubernetes cluster. Test it before you rely on it.
#
# This manifest deploys a mirror; see docs/reference/deployment.md. Set the image, and replace pudong
# with the name of your mirror. `hutong province pack` writes the mirror's Secret. The passphrase is
# stored in a separate Secret.
apiVersion: apps/v1
kind: Deployment
metadata: {name: hutong-mirror-pudong}
spec:
  # Keep a single replica: usage records are queued on disk, and the province identifies a mirror by
  # its token. To add a second mirror, copy this file and change the name.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: hutong-mirror-pudong}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hutong-mirror-pudong}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hutong
          image: hutong:1.4.0
          args: [node, run, --config, /etc/hutong/node.yaml]
          ports:
            - {name: https, containerPort: 8100}
          # The first download can take a long time, during which the mirror is live but not ready.
          livenessProbe:
            exec:
              command: [/hutong, status, --node, "http://127.0.0.1:8102"]
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [/hutong, status, --ready, --node, "http://127.0.0.1:8102"]
            periodSeconds: 5
            timeoutSeconds: 8
            failureThreshold: 3
          resources: # the mirror sizes its caches by the limit
            requests: {cpu: "2", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/hutong}
            - {name: bundle, mountPath: /etc/hutong, readOnly: true}
            - {name: passphrase, mountPath: /run/hutong, readOnly: true}
      volumes: # 288 is mode 0440
        - {name: data, persistentVolumeClaim: {claimName: hutong-mirror-pudong}}
        - {name: bundle, secret: {secretName: hutong-mirror-pudong, defaultMode: 288}}
        - {name: passphrase, secret: {secretName: hutong-passphrase-pudong, defaultMode: 288}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hutong-mirror-pudong}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 200Gi}
---
apiVersion: v1
kind: Service
metadata: {name: hutong-mirror-pudong}
spec:
  selector: {app.kubernetes.io/name: hutong-mirror-pudong}
  ports:
    - {name: https, port: 8100}
