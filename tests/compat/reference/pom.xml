<?xml version="1.0" encoding="UTF-8"?>
<!-- Apache RocketMQ, for comparison and for its official Java client; see ../build.
     Profile new: server, tools, benchmark programs and client 5.3.3. Profile old: client 4.9.8. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>acceptance</groupId>
  <artifactId>acceptance</artifactId>
  <version>1</version>
  <properties>
    <new.version>5.3.3</new.version>
    <!-- rocketmq-example is not published at 5.3.3. The benchmark classes of 5.5.0 are the same; they run with the 5.3.3 client. -->
    <example.version>5.5.0</example.version>
    <old.version>4.9.8</old.version>
    <!-- Broker and name server are not published at 4.9.8. -->
    <old.server.version>4.9.7</old.server.version>
  </properties>
  <profiles>
    <profile>
      <id>new</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-namesrv</artifactId><version>${new.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-broker</artifactId><version>${new.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-controller</artifactId><version>${new.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-proxy</artifactId><version>${new.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-tools</artifactId><version>${new.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-example</artifactId><version>${example.version}</version>
          <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>
      </dependencies>
    </profile>
    <profile>
      <id>old</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>${old.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-acl</artifactId><version>${old.version}</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <id>old-server</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-namesrv</artifactId><version>${old.server.version}</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-broker</artifactId><version>${old.server.version}</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
