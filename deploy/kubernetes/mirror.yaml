# One mirror. docs/operate/mirror.md has the steps. Set the image and the settings in the ConfigMap.
# The Secret hutong-mirror has one file, token, from `hutong province mirror add`.
apiVersion: apps/v1
kind: Deployment
metadata: {name: hutong-mirror}
spec:
  # Records of use wait on the disk, and the province knows a mirror by its token. For a second mirror, copy this file under another name.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: hutong-mirror}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hutong-mirror}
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
          image: hutong:0.1.0
          args: [mirror, --config, /etc/hutong/mirror.yaml]
          ports:
            - {name: http, containerPort: 8201}
          # The first download may take long. Meanwhile the mirror is alive and not ready.
          livenessProbe:
            exec:
              command: [/hutong, status, --node, "http://127.0.0.1:8201"]
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [/hutong, status, --ready, --node, "http://127.0.0.1:8201"]
            periodSeconds: 5
            timeoutSeconds: 8
            failureThreshold: 3
          resources: # the mirror sizes its caches by the limit
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/hutong}
            - {name: settings, mountPath: /etc/hutong, readOnly: true}
            - {name: token, mountPath: /run/hutong, readOnly: true}
      volumes: # 288 is mode 0440
        - {name: data, persistentVolumeClaim: {claimName: hutong-mirror}}
        - {name: settings, configMap: {name: hutong-mirror}}
        - {name: token, secret: {secretName: hutong-mirror, defaultMode: 288}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: hutong-mirror}
data:
  mirror.yaml: |
    province: "310000"
    dataDir: /var/lib/hutong/mirror
    mirror:
      upstreams: [https://nodes.sh.example]
      home: [https://nodes.sh.example]
      tokenFile: /run/hutong/token
    api:
      listen: 0.0.0.0:8201 # put an ingress with TLS before it, and name that in api.trustedProxies
    nationalPin: "NATIONAL-DIGEST"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hutong-mirror}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: v1
kind: Service
metadata: {name: hutong-mirror}
spec:
  selector: {app.kubernetes.io/name: hutong-mirror}
  ports:
    - {name: http, port: 8201}
