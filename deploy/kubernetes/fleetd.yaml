# A fleet of three nodes. deploy/README.md shows how to make the secret "fleetd" and the image.
apiVersion: v1
kind: Service
metadata: {name: fleetd, labels: {app: fleetd}}
spec: # gives each node a name of its own, such as fleetd-0.fleetd
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they are ready
  selector: {app: fleetd}
  ports:
    - {name: admin, port: 7900}
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: nodes, port: 7947}
---
# Two of a group's three replicas must be up, so never evict more than one node at a time,
# however many nodes the fleet has.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: fleetd}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: fleetd}}
---
# A rolling update ignores the disruption budget, and would stop a second pod while one is down. This policy makes
# it wait. `podManagementPolicy: OrderedReady` would too, but then no pod is recreated while an earlier one is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: fleetd-budget, labels: {app: fleetd-policy}}
spec:
  paramKind: {apiVersion: policy/v1, kind: PodDisruptionBudget}
  matchConstraints:
    objectSelector: {matchLabels: {app: fleetd}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}]
  matchConditions:
    - name: running
      expression: oldObject.status.phase == 'Running' && !has(oldObject.metadata.deletionTimestamp)
    - name: by-a-controller # kubectl and the garbage collector set a propagation policy; forced deletions pass too
      expression: "!has(request.options.propagationPolicy) && request.options.?gracePeriodSeconds.orValue(1) != 0"
    - name: not-evicted # Kubernetes marks a pod before it takes it off a dead machine, or preempts it
      expression: "!oldObject.status.conditions.exists(c, c.type == 'DisruptionTarget' && c.status == 'True')"
  validations:
    - message: another fleetd pod is down or catching up, so stopping this one could cost groups their quorum
      expression: >-
        params.status.disruptionsAllowed > 0 || params.status.desiredHealthy == 0 ||
        params.status.currentHealthy >= params.status.desiredHealthy &&
        !oldObject.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: fleetd-budget, labels: {app: fleetd-policy}}
spec:
  policyName: fleetd-budget
  paramRef: {name: fleetd, parameterNotFoundAction: Allow} # in the pod's namespace
  validationActions: [Deny]
---
# The same rule, checked against each pod. The budget also notices missing pods, but its status lags, and once the policy
# above has been deleted and recreated, Kubernetes 1.34 no longer shows it the budget until the API server restarts.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: fleetd-peers, labels: {app: fleetd-policy}}
spec:
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    objectSelector: {matchLabels: {app: fleetd}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}]
  matchConditions:
    - name: ready
      expression: >-
        oldObject.status.phase == 'Running' && !has(oldObject.metadata.deletionTimestamp) &&
        oldObject.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - name: by-a-controller
      expression: "!has(request.options.propagationPolicy) && request.options.?gracePeriodSeconds.orValue(1) != 0"
    - name: not-evicted
      expression: "!oldObject.status.conditions.exists(c, c.type == 'DisruptionTarget' && c.status == 'True')"
  validations:
    - message: another fleetd pod is down or catching up, so stopping this one could cost groups their quorum
      expression: >-
        params.status.phase == 'Running' && !has(params.metadata.deletionTimestamp) &&
        params.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: fleetd-peers, labels: {app: fleetd-policy}}
spec:
  policyName: fleetd-peers
  paramRef: {selector: {matchLabels: {app: fleetd}}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: fleetd}
spec:
  serviceName: fleetd
  replicas: 3 # change it here: `kubectl apply` undoes what `kubectl scale` did, and removes pods that are not drained
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  minReadySeconds: 20           # an upgrade stops at a pod that fails soon after its start
  selector: {matchLabels: {app: fleetd}}
  template:
    metadata: {labels: {app: fleetd}}
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false # nodes do not use the Kubernetes API
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity: # a pod waits for a machine of its own
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: fleetd}}}
      topologySpreadConstraints:
        - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: fleetd}}}
      containers:
        - name: fleetd
          image: fleetd # from your registry
          envFrom: # create this with FLEET_JOIN_ONLY=true after the first start, as deploy/README.md shows
            - configMapRef: {name: fleetd, optional: true}
          env:
            # The fleet's name. Fleets that share a network need different names.
            - {name: FLEET_FLEET, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: FLEET_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # The replicas of a group are spread across zones. Here each machine is a zone. From Kubernetes
            # 1.35 on, use the real zones: metadata.labels['topology.kubernetes.io/zone']
            - {name: FLEET_ZONE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            # Keep these three entries even if you add nodes.
            - {name: FLEET_JOIN, value: "fleetd-0.fleetd:7946,fleetd-1.fleetd:7946,fleetd-2.fleetd:7946"}
            - {name: FLEET_GOSSIP, value: "0.0.0.0:7946"}
            - {name: FLEET_LISTEN, value: "0.0.0.0:7947"}
            - {name: FLEET_ADMIN, value: "0.0.0.0:7900"}
            - {name: FLEET_ADVERTISE_GOSSIP, value: "$(FLEET_NAME).fleetd:7946"}
            - {name: FLEET_ADVERTISE_LISTEN, value: "$(FLEET_NAME).fleetd:7947"}
            - {name: FLEET_TLS_CERT, value: "/etc/fleetd/$(FLEET_NAME).pem"}
            - {name: FLEET_TLS_KEY, value: "/etc/fleetd/$(FLEET_NAME).key"}
            - {name: FLEET_TLS_CA, value: /etc/fleetd/ca.pem}
            - {name: FLEET_GOSSIP_KEYS_FILE, value: /etc/fleetd/gossip.keys}
            - {name: FLEET_ADMIN_TOKEN_FILE, value: /etc/fleetd/admin.token}
            - {name: FLEET_ADMIN_TLS, value: "true"}
            # For fleetctl in this container.
            - {name: FLEET_ADDR, value: "https://$(FLEET_NAME).fleetd:7900"}
            - {name: FLEET_CA, value: /etc/fleetd/ca.pem}
            - {name: FLEET_TOKEN_FILE, value: /etc/fleetd/admin.token}
            - {name: FLEET_DRAIN_TIMEOUT, value: 0s} # replicas stay, because the pod returns with its data
          ports:
            - {name: admin, containerPort: 7900}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: nodes, containerPort: 7947}
          # /livez answers even while the node is still reading its data or looking for its peers.
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Evictions and upgrades wait for this probe. Unlike /readyz, it fails until the node's replicas have
          # caught up, and succeeds on a drained node.
          readinessProbe:
            httpGet: {path: /caughtupz, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/fleetd, readOnly: true}
            - {name: tmp, mountPath: /tmp} # for fleetctl in this container
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secrets
          secret: {secretName: fleetd, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
