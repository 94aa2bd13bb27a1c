<?xml version="1.0" encoding="UTF-8"?>
<!-- One source tree, three clients: -Pclient-4.9.8, -Pclient-5.3.3 or -Pclient-5.5.0 (the `run` script builds what it needs).
     src/main is compiled for all; src/v4 and src/v5 hold the thin layer for classes that moved between packages,
     src/v5.5 what no earlier client can do.
     Everything built lands outside the clone, in the directory `out`. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>acceptance</groupId>
  <artifactId>official-clients</artifactId>
  <version>1</version>
  <packaging>jar</packaging>
  <properties>
    <maven.compiler.source>8</maven.compiler.source>
    <maven.compiler.target>8</maven.compiler.target>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <out>${user.home}/.cache/gantry/clients/${rmq}</out>
  </properties>
  <profiles>
    <profile>
      <id>client-4.9.8</id>
      <properties><rmq>4.9.8</rmq><gen>v4</gen><more>v4</more></properties>
    </profile>
    <profile>
      <id>client-5.3.3</id>
      <properties><rmq>5.3.3</rmq><gen>v5</gen><more>v5.3</more></properties>
    </profile>
    <profile>
      <id>client-5.5.0</id>
      <properties><rmq>5.5.0</rmq><gen>v5</gen><more>v5.5</more></properties>
    </profile>
  </profiles>
  <dependencies>
    <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>${rmq}</version></dependency>
    <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-tools</artifactId><version>${rmq}</version></dependency>
  </dependencies>
  <build>
    <directory>${out}</directory>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>build-helper-maven-plugin</artifactId>
        <version>3.4.0</version>
        <executions>
          <execution>
            <phase>generate-sources</phase>
            <goals><goal>add-source</goal></goals>
            <configuration><sources><source>src/${gen}/java</source><source>src/${more}/java</source></sources></configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.11.0</version>
        <!-- Deprecated parts of the clients are used on purpose: users do. -->
        <configuration><compilerArgs><arg>-Xlint:all,-deprecation,-options</arg><arg>-Werror</arg></compilerArgs></configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.6.1</version>
        <executions>
          <execution>
            <phase>process-classes</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration><outputDirectory>${project.build.directory}/lib</outputDirectory><includeScope>runtime</includeScope></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
