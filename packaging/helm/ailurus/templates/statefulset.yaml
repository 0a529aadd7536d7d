{{- include "ailurus.checkValues" . }}
{{- include "ailurus.checkUpgrade" . }}
{{- $name := include "ailurus.fullname" . }}
{{- $domain := include "ailurus.brokersDomain" . }}
{{- $external := .Values.external }}
{{- $adminTls := include "ailurus.adminTls" . }}
{{- $logsIn := include "ailurus.hookLogsIn" . }}
{{- $hasAddresses := or $external.host $external.addresses }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ailurus.metadata" (list . "") | nindent 2 }}
  # The next upgrade compares its values with these.
  annotations:
    ailurus/replicas: {{ int .Values.replicas | quote }}
    ailurus/storage: {{ toJson .Values.storage | quote }}
    ailurus/protocol: {{ include "ailurus.protocol" . | quote }}
    ailurus/cluster-tls: {{ include "ailurus.clusterTls" . | quote }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # A broker starts only together with others. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.rollout.strategy }}
    {{- if eq .Values.rollout.strategy "RollingUpdate" }}
    # Without this field, a deleted pod that the rollout has not reached returns with the old values.
    rollingUpdate: {partition: 0}
    {{- end }}
  # `kubectl scale` removes pods without a decommission, so their data must stay.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "ailurus.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ailurus.brokerLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # Each pod has its own copy of the file. A ConfigMap would also change in the pods that a
        # rollout has not reached, and a wrong setting would then stop their next start.
        {{- dict "ailurus/config" (include "ailurus.configFile" .) | toYaml | nindent 8 }}
        {{- if $hasAddresses }}
        {{- /* The checksum must not depend on the number of brokers. */}}
        {{- $addresses := pick $external "type" "host" "addresses" "port" "firstNodePort" }}
        ailurus/addresses-checksum: {{ toJson $addresses | sha256sum | quote }}
        {{- end }}
        {{- with (.Values.serviceAccount).annotations }}
        {{- /* A cloud reads these annotations only when it admits a pod. */}}
        ailurus/account-checksum: {{ toJson . | sha256sum | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ailurus.podSpec" . | nindent 6 }}
      serviceAccountName: {{ include "ailurus.serviceAccount" . | quote }}
      terminationGracePeriodSeconds: {{ add .Values.rollout.waitSeconds .Values.rollout.stopSeconds }}
      {{- with include "ailurus.affinity" . }}
      affinity: {{- nindent 8 . }}
      {{- end }}
      {{- if $adminTls }}
      # The certificate has this name, so the hook can verify its own broker without the DNS.
      hostAliases:
        - {ip: 127.0.0.1, hostnames: [self.{{ $domain }}]}
      {{- end }}
      {{- if ne .Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: {{ quote .Values.racks.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq .Values.spread.zones "required") }}
          labelSelector:
            matchLabels:
              {{- include "ailurus.brokerLabels" . | nindent 14 }}
      {{- end }}
      {{- if .Values.racks.enabled }}
      initContainers:
        - name: rack
          {{- include "ailurus.container" . | nindent 10 }}
          {{- include "ailurus.commandResources" . | nindent 10 }}
          command: [/usr/bin/ailurus]
          args:
            - kubernetes
            - node-label
            - $(NODE_NAME)
            - --label={{ .Values.racks.nodeLabel }}
            - --out=/run/ailurus/rack
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          volumeMounts:
            - {name: run, mountPath: /run/ailurus}
            # Only this container gets the token.
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: broker
          {{- include "ailurus.container" . | nindent 10 }}
          command: [/usr/bin/ailurus]
          args:
            - start
            - --config=/etc/ailurus/config/ailurus.toml
            # A new pod empties the volume of a decommissioned broker. A restarted container does not.
            - --rejoin-marker=/run/ailurus/joined
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: AILURUS_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: AILURUS_CLUSTER_ADVERTISED_LISTENER
              value: $(POD_NAME).{{ $domain }}:7092
            {{- if not $external.enabled }}
            - name: AILURUS_ADVERTISED_LISTENERS
              value: INTERNAL://$(POD_NAME).{{ $domain }}:9092
            {{- else if $hasAddresses }}
            - name: AILURUS_ADVERTISED_LISTENERS_FILE
              value: /etc/ailurus/addresses/advertised-listeners-$(AILURUS_NODE_ID)
            {{- else }}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- $node := ternary "[$(NODE_IP)]" "$(NODE_IP)" .Values.ipv6 }}
            {{- $port := printf "%d$(AILURUS_NODE_ID)" (div $external.firstNodePort 10) }}
            - name: AILURUS_ADVERTISED_LISTENERS
              value: INTERNAL://$(POD_NAME).{{ $domain }}:9092,EXTERNAL://{{ $node }}:{{ $port }}
            {{- end }}
            - {name: AILURUS_LOG_DIRS, value: /var/lib/ailurus}
            # The image sets this variable, which would override the file.
            - {name: AILURUS_ADMIN_LISTENER, value: "{{ include "ailurus.anyAddress" . }}:9644"}
            - {name: AILURUS_KAFKA_ENVIRONMENT, value: ignore}
            {{- if .Values.racks.enabled }}
            - {name: AILURUS_BROKER_RACK_FILE, value: /run/ailurus/rack}
            {{- end }}
            {{- if .Values.auth.enabled }}
            - name: AILURUS_SASL_BOOTSTRAP_PASSWORD
              valueFrom:
                secretKeyRef: {{ include "ailurus.passwordRef" (list . .Values.auth.admin) }}
            {{- end }}
            {{- if .Values.tls.enabled }}
            # These serve `kubectl exec`. They name no user, because the hook would log in with it.
            - name: AILURUS_BOOTSTRAP
              value: $(POD_NAME).{{ $domain }}:9092
            {{- include "ailurus.tlsVariables" . | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            {{- if $external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: cluster, containerPort: 7092}
            - {name: admin, containerPort: 9644}
            {{- range include "ailurus.httpPorts" . | fromJsonArray }}
            - {name: {{ .name }}, containerPort: {{ int .port }}}
            {{- end }}
          # /livez also succeeds while the broker starts, so a long recovery needs no startup probe.
          livenessProbe:
            httpGet: {path: /livez, port: admin{{ if $adminTls }}, scheme: HTTPS{{ end }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            # The hook also runs after this probe has failed, and a hung broker never answers it.
            terminationGracePeriodSeconds: {{ int .Values.rollout.stopSeconds }}
          # /readyz does not depend on the other brokers.
          readinessProbe:
            httpGet: {path: /readyz, port: admin{{ if $adminTls }}, scheme: HTTPS{{ end }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            # The broker serves until the others can take over. An uninstall deletes the headless
            # service, which ends the wait.
            preStop:
              exec:
                command:
                  - /usr/bin/ailurus
                  - probe
                  - safe-to-restart
                  - --wait={{ int .Values.rollout.waitSeconds }}s
                  - --while-resolves={{ $domain }}.
                  {{- if $adminTls }}
                  - --admin-addr=https://self.{{ $domain }}:9644
                  {{- end }}
                  {{- if $logsIn }}
                  - {{ printf "--sasl-user=%s" .Values.auth.admin.name | include "ailurus.text" }}
                  - --sasl-password-file=/etc/ailurus/admin/password
                  {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ailurus}
            - {name: run, mountPath: /run/ailurus}
            - {name: config, mountPath: /etc/ailurus/config, readOnly: true}
            {{- if $hasAddresses }}
            - {name: addresses, mountPath: /etc/ailurus/addresses, readOnly: true}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/ailurus/tls, readOnly: true}
            {{- end }}
            {{- if $logsIn }}
            - {name: admin, mountPath: /etc/ailurus/admin, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: run
          emptyDir: {}
        - name: config
          downwardAPI:
            items:
              - path: ailurus.toml
                fieldRef:
                  fieldPath: metadata.annotations['ailurus/config']
        {{- if $hasAddresses }}
        - name: addresses
          configMap:
            name: {{ $name }}-addresses
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ include "ailurus.tlsSecret" . | quote }}
        {{- end }}
        {{- if $logsIn }}
        {{- include "ailurus.adminVolume" . | nindent 8 }}
        {{- end }}
        {{- if .Values.racks.enabled }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
