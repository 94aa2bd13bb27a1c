<?xml version="1.0" encoding="UTF-8"?>
<!-- The libraries of Checks.java; tests/compat/build fetches them. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>acceptance</groupId>
  <artifactId>mqtt</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.eclipse.paho</groupId><artifactId>org.eclipse.paho.client.mqttv3</artifactId><version>1.2.5</version></dependency>
    <dependency><groupId>org.eclipse.paho</groupId><artifactId>org.eclipse.paho.mqttv5.client</artifactId><version>1.2.5</version></dependency>
    <dependency>
      <groupId>com.hivemq</groupId><artifactId>hivemq-mqtt-client</artifactId><version>1.3.17</version>
      <!-- RocketMQ's client brings all of Netty in one jar. -->
      <exclusions><exclusion><groupId>io.netty</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>5.3.3</version></dependency>
  </dependencies>
</project>
