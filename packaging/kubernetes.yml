# Three nodes on Kubernetes. docs/run/containers.md has the commands, and makes the Secret "quorate".
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  clusterIP: None
  # No node is ready before the nodes have found each other.
  publishNotReadyAddresses: true
  selector: {app: quorate}
  ports:
    - {name: https, port: 4001}
    - {name: peers, port: 7001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate
  replicas: 3
  # The first pod cannot become ready alone.
  podManagementPolicy: Parallel
  # With Parallel, a RollingUpdate deletes a pod even while another is down, and ignores the disruption budget.
  # After a change, run restart_pods of docs/run/containers.md, which evicts the pods within that budget.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: quorate}
  template:
    metadata:
      labels: {app: quorate}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate}
      automountServiceAccountToken: false
      # Variables such as QUORATE_PORT would be taken for options.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 101
        fsGroup: 101
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: quorate
          image: registry.example.com/quorate
          args: ["--config", "/etc/quorate/$(POD).quorated.ini"]
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Below the root of the volume, which belongs to root.
            - {name: QUORATE_DIR, value: /var/lib/quorate/data}
            - {name: QUORATE_HTTP_CERT, value: /etc/quorate/$(POD).http.pem}
            - {name: QUORATE_HTTP_KEY, value: /etc/quorate/$(POD).http.key}
            - {name: QUORATE_NODE_CERT, value: /etc/quorate/$(POD).http.pem}
            - {name: QUORATE_NODE_KEY, value: /etc/quorate/$(POD).http.key}
          ports:
            - {name: https, containerPort: 4001}
            - {name: peers, containerPort: 7001}
          # An upgrade may convert the database first.
          startupProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # Not /readyz: a restart does not bring a majority back.
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 30
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
      volumes:
        - name: configuration
          secret:
            secretName: quorate
            defaultMode: 288 # 0440: a node refuses keys that everybody can read
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
