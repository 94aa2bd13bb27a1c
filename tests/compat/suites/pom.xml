<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the jars that ./fetch downloads, one profile per suite. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>gantry</groupId>
  <artifactId>suites</artifactId>
  <version>1</version>
  <profiles>
    <profile>
      <id>rocketmq-test</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-test</artifactId><version>5.5.0</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-test</artifactId><version>5.5.0</version><type>test-jar</type></dependency>
        <dependency><groupId>junit</groupId><artifactId>junit</artifactId><version>4.13.2</version></dependency>
        <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><version>3.22.0</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <!-- In front of the suite's own jars: a launcher that repeats no test, and a Lombok that runs on JDK 17. -->
      <id>e2e-v4</id>
      <dependencies>
        <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-console</artifactId><version>1.7.2</version></dependency>
        <dependency><groupId>org.projectlombok</groupId><artifactId>lombok</artifactId><version>1.18.30</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <!-- The versions for which the connector is written. The connector itself is not published. -->
      <id>flink</id>
      <dependencies>
        <dependency><groupId>org.apache.flink</groupId><artifactId>flink-clients</artifactId><version>1.15.0</version></dependency>
        <dependency><groupId>org.apache.flink</groupId><artifactId>flink-connector-base</artifactId><version>1.15.0</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-tools</artifactId><version>5.1.1</version></dependency>
        <dependency><groupId>commons-lang</groupId><artifactId>commons-lang</artifactId><version>2.6</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.32</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
