<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <!-- The Spring Boot that ClientRecipesTest runs, from Maven Central. -->
  <groupId>pgreplica</groupId>
  <artifactId>spring</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <repositories>
    <repository>
      <id>app</id>
      <url>file://${project.basedir}/lib</url>
    </repository>
  </repositories>

  <dependencies>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-jdbc</artifactId>
      <version>4.2.1</version>
    </dependency>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>pg-replica-jdbc</artifactId>
      <version>1.3.0</version>
    </dependency>
  </dependencies>
</project>
