<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>pgreplica</groupId>
    <artifactId>parent</artifactId>
    <version>2.1.0</version>
  </parent>

  <artifactId>codec</artifactId>
  <description>Bytes to records and back: the border with the C host, frames, files.</description>

  <properties>
    <!-- RoundTripTest throws a million exceptions, far down in JUnit's calls. -->
    <tests.jvm>-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:MaxJavaStackTraceDepth=24</tests.jvm>
  </properties>

  <dependencies>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>core</artifactId>
    </dependency>
  </dependencies>
</project>
