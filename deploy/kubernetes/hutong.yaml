# An example that has not run on a real Kubernetes cluster. Test it before you rely on it.
#
# One province's cluster. docs/operate/install.md has the steps. Set the image, the disk and the addresses of the Services hutong-N, then
# check the file and create its Secrets with `hutong province pack --kubernetes`. The passphrase has a Secret of its own.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hutong
  annotations:
    hutong/nodes: node-1 node-2 node-3 # the nodes of the pods hutong-0, hutong-1 and hutong-2
spec:
  replicas: 3 # 3 or 5; scaling does not change the members of the cluster
  serviceName: hutong-cluster
  podManagementPolicy: Parallel # no node is ready without a majority
  minReadySeconds: 10
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: hutong}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hutong}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45 # api.drain, then 10 s to stop
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # the default opens the data directory to the group, and the node rejects that
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: hutong}
      containers:
        - name: hutong
          image: hutong:1.0.0-rc.2
          args: [node, run, --config, /etc/hutong/$(POD)/node.yaml]
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # KEY:SERIAL for signed files (docs/operate/assessment.md). It is no Secret, so that their writers cannot change it.
            - {name: HUTONG_CONFIG_PIN, value: ""}
          ports:
            - {name: https, containerPort: 8100}
          # The probes ask api.monitor inside the pod, so they need no CA, and api.allow need not admit the machines.
          startupProbe:
            exec:
              command: [/hutong, status, --node, "http://127.0.0.1:8102"]
            periodSeconds: 5
            timeoutSeconds: 8
            failureThreshold: 360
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
          resources: # the node sizes its heap and caches by the limit; docs/operate/install.md explains these sizes
            requests: {cpu: "4", memory: 8Gi}
            limits: {memory: 8Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/hutong}
            - {name: passphrase, mountPath: /run/hutong, readOnly: true}
            - {name: hutong-0, mountPath: /etc/hutong/hutong-0, readOnly: true}
            - {name: hutong-1, mountPath: /etc/hutong/hutong-1, readOnly: true}
            - {name: hutong-2, mountPath: /etc/hutong/hutong-2, readOnly: true}
      volumes: # 288 is mode 0440
        - {name: passphrase, secret: {secretName: hutong-passphrase, defaultMode: 288}}
        - {name: hutong-0, secret: {secretName: hutong-0, defaultMode: 288}}
        - {name: hutong-1, secret: {secretName: hutong-1, defaultMode: 288}}
        - {name: hutong-2, secret: {secretName: hutong-2, defaultMode: 288}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 300Gi} # add space for usage records and the audit log
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: hutong}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: hutong}
---
# The nodes find each other as hutong-N.hutong-cluster.
apiVersion: v1
kind: Service
metadata: {name: hutong-cluster}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: hutong}
---
# Clients reach the ready nodes. The nodes' certificates include this Service's name; set its namespace to add NAME.NAMESPACE.svc.
apiVersion: v1
kind: Service
metadata: {name: hutong}
spec:
  selector: {app.kubernetes.io/name: hutong}
  ports:
    - {name: https, port: 8100}
---
# Other provinces, mirrors and the operator reach each node at its address from `hutong province init --host`, even if it is not ready.
apiVersion: v1
kind: Service
metadata: {name: hutong-0}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: hutong-0}
  ports:
    - {name: federation, port: 7200}
    - {name: https, port: 8100}
---
apiVersion: v1
kind: Service
metadata: {name: hutong-1}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: hutong-1}
  ports:
    - {name: federation, port: 7200}
    - {name: https, port: 8100}
---
apiVersion: v1
kind: Service
metadata: {name: hutong-2}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: hutong-2}
  ports:
    - {name: federation, port: 7200}
    - {name: https, port: 8100}
