# This example has not been run on a real Kubernetes cluster. Test it before you rely on it.
#
# This manifest deploys one province's cluster; see docs/reference/deployment.md. Set the image, the disk
# size and the addresses of the hutong-N Services. Then run `hutong province pack --kubernetes` to
# validate the file and create its Secrets. The passphrase is stored in a separate Secret.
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
        fsGroupChangePolicy: OnRootMismatch # the default makes the data directory group-accessible, which the node rejects
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: hutong}
      containers:
        - name: hutong
          image: hutong:1.4.0
          args: [node, run, --config, /etc/hutong/$(POD)/node.yaml]
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # KEY:SERIAL for a signed configuration (docs/reference/assessment.md). The pin is not
            # stored in a Secret, so that users who can write Secrets cannot change it.
            - {name: HUTONG_CONFIG_PIN, value: ""}
          ports:
            - {name: https, containerPort: 8100}
          # The probes call api.monitor inside the pod, so they do not need a CA or an entry in
          # api.allow.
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
          requests: {storage: 300Gi} # add space for usage records, the audit log and three backups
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
# This Service routes clients to the nodes that are ready. The nodes' certificates include this Service's name; set its namespace to add NAME.NAMESPACE.svc.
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
