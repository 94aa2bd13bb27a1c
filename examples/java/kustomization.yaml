# Runs Producer in Kubernetes, against the cluster `mq`: kubectl apply -k examples/java
resources: [job.yaml]
configMapGenerator:
  - name: producer
    files: [pom.xml, src/main/java/Cluster.java, src/main/java/Producer.java]
