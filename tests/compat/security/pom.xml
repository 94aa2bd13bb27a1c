<?xml version="1.0" encoding="UTF-8"?>
<!-- The program (src/main) uses client and tools 5.3.3. The clients under test (src/peer) are also compiled for 4.9.8, with src/v4. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>acceptance</groupId>
  <artifactId>security</artifactId>
  <version>1</version>
  <profiles>
    <profile>
      <id>client-4.9.8</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>4.9.8</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-acl</artifactId><version>4.9.8</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <id>client-5.3.3</id>
      <dependencies>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>5.3.3</version></dependency>
        <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-tools</artifactId><version>5.3.3</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
