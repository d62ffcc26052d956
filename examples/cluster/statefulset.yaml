# Three replicas of the bank on Kubernetes. Build the image from packaging/Containerfile, give it to your cluster, and:
#
#   openssl rand -hex 32 | kubectl create secret generic bank --from-file=cluster=/dev/stdin
#   kubectl create configmap bank --from-file=examples/bank.pl
#   kubectl apply -f examples/cluster/statefulset.yaml
#   kubectl exec bank-0 -- synod space create bank    # once, when the three pods run
#   kubectl exec bank-0 -- synod space members
#
# Clients use http://bank-api:7600. docs/operating/deploy.md says what happens when pods or volumes are lost.
#
# This Service gives each pod its name, such as bank-0.bank.
apiVersion: v1
kind: Service
metadata: { name: bank }
spec:
  clusterIP: None
  # No replica is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: { app: bank }
  ports: [{ name: peers, port: 4001 }]
---
# This Service leads clients to the pods that are ready.
apiVersion: v1
kind: Service
metadata: { name: bank-api }
spec:
  selector: { app: bank }
  ports: [{ name: http, port: 7600 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: bank }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: bank } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: bank }
spec:
  serviceName: bank
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: bank } }
  template:
    metadata: { labels: { app: bank } }
    spec:
      # Otherwise each start would open the node's files to the group.
      securityContext: { fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      # A stopping node drains for up to 20 s (--drain), and then hands over its work.
      terminationGracePeriodSeconds: 45
      # Two replicas on one machine are lost together, and the quorum with them. These rules are preferences, so that the
      # example also starts on a single machine. With three or more, require the first.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: bank } } }
            - weight: 50
              podAffinityTerm: { topologyKey: topology.kubernetes.io/zone, labelSelector: { matchLabels: { app: bank } } }
      containers:
        - name: synod
          image: synod:latest
          imagePullPolicy: IfNotPresent
          command:
            - synod
            - run
            - /programs/bank.pl
            - --cluster=bank
            - --cluster-peer=bank-0.bank:4001,bank-1.bank:4001,bank-2.bank:4001
            - --cluster-secret=/secrets/cluster
            - --listen=0.0.0.0:4001
            - --no-mdns
            - --web=0.0.0.0:7600
            - --web-plain
            - --web-host=bank-api,bank,*.bank
            - --web-host=bank-api.$(NAMESPACE),bank.$(NAMESPACE),*.bank.$(NAMESPACE)
            - --web-host=*.svc,*.cluster.local
            - --log-json
          env:
            # The volume itself belongs to root.
            - { name: SYNOD_DATA, value: /data/node }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
          # A node answers once it has read its log.
          startupProbe: { httpGet: { path: /livez, port: 7600 }, periodSeconds: 2, failureThreshold: 900 }
          livenessProbe: { httpGet: { path: /livez, port: 7600 }, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /readyz, port: 7600 }, periodSeconds: 2, timeoutSeconds: 3 }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: programs, mountPath: /programs/bank.pl, subPath: bank.pl }
            - { name: secrets, mountPath: /secrets }
      volumes:
        - { name: programs, configMap: { name: bank } }
        - { name: secrets, secret: { secretName: bank } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
