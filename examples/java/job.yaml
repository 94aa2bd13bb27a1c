apiVersion: gantry.rs/v1
kind: RocketMQTopic
metadata:
  name: orders
spec:
  clusterRef: { name: mq }
  topicName: Orders
---
# Builds the example and sends one order. An application of your own needs only `envFrom`.
apiVersion: batch/v1
kind: Job
metadata:
  name: producer
spec:
  template:
    spec:
      restartPolicy: OnFailure
      securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: producer
          image: docker.io/library/maven:3.9-eclipse-temurin-17
          envFrom:
            - { prefix: ROCKETMQ_, secretRef: { name: mq-app } }
          env:
            - { name: JAVA_TOOL_OPTIONS, value: -Duser.home=/tmp }
          workingDir: /tmp
          command: [bash, -ec]
          args:
            - |
              mkdir -p src/main/java
              cp /example/pom.xml . && cp /example/*.java src/main/java
              mvn -q -B package
              java -cp 'target/*' Producer 1
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: example, mountPath: /example }
      volumes:
        - { name: example, configMap: { name: producer } }
