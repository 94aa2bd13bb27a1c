<?xml version="1.0" encoding="UTF-8"?>
<!-- One profile for each starter, because each depends on its own version of a RocketMQ client. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId><version>3.3.5</version><relativePath/>
  </parent>
  <groupId>acceptance</groupId>
  <artifactId>spring-applications</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter</artifactId></dependency>
  </dependencies>
  <profiles>
    <profile><id>remoting</id><dependencies>
      <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-spring-boot-starter</artifactId><version>2.3.5</version></dependency>
    </dependencies></profile>
    <profile><id>grpc</id><dependencies>
      <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-v5-client-spring-boot-starter</artifactId><version>2.3.1</version></dependency>
    </dependencies></profile>
    <profile><id>stream</id><dependencies>
      <dependency><groupId>com.alibaba.cloud</groupId><artifactId>spring-cloud-starter-stream-rocketmq</artifactId><version>2023.0.3.3</version></dependency>
    </dependencies></profile>
  </profiles>
</project>
