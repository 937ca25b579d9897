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

  <artifactId>cluster-tests</artifactId>
  <description>Tests on real Postgres through the harness.</description>

  <properties>
    <!-- These start real servers and take minutes: only ./dev test asks for them. -->
    <cluster.skip>true</cluster.skip>
    <!-- A test waits most of the time: for elections, disks, clients. -->
    <cluster.forks>4</cluster.forks>
    <!-- The classes of the end are short, so that all have something to do until then. -->
    <surefire.runOrder>alphabetical</surefire.runOrder>
    <!-- The variable of the environment overrides this. -->
    <env.PGREPLICA_TIMEOUT_SCALE>1</env.PGREPLICA_TIMEOUT_SCALE>
  </properties>

  <dependencies>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>harness</artifactId>
    </dependency>
    <dependency>
      <groupId>info.picocli</groupId>
      <artifactId>picocli</artifactId>
    </dependency>
    <dependency>
      <groupId>org.postgresql</groupId>
      <artifactId>postgresql</artifactId>
    </dependency>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>pg-replica-jdbc</artifactId>
      <version>1.3.0</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.zaxxer</groupId>
      <artifactId>HikariCP</artifactId>
      <version>7.1.0</version>
      <scope>test</scope>
    </dependency>
    <!-- These five are the application of CommitsInDoubtTest. -->
    <dependency>
      <groupId>org.springframework</groupId>
      <artifactId>spring-orm</artifactId>
      <version>7.1.1</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.hibernate.orm</groupId>
      <artifactId>hibernate-core</artifactId>
      <version>7.4.18.Final</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.springframework</groupId>
      <artifactId>spring-context</artifactId>
      <version>7.1.1</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.tomcat</groupId>
      <artifactId>tomcat-jdbc</artifactId>
      <version>11.0.30</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.commons</groupId>
      <artifactId>commons-dbcp2</artifactId>
      <version>2.14.0</version>
      <scope>test</scope>
    </dependency>
    <!-- ./dev clients fetches the engine itself: clients/debezium. -->
    <dependency>
      <groupId>io.debezium</groupId>
      <artifactId>debezium-api</artifactId>
      <version>3.8.0.Final</version>
      <scope>test</scope>
    </dependency>
    <!-- Without a logger HikariCP prints a warning. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>2.0.20</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <skipTests>${cluster.skip}</skipTests>
          <forkCount>${cluster.forks}</forkCount>
          <!-- Most code runs too seldom for the better compiler to pay off. -->
          <argLine>-XX:+UseSerialGC -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED</argLine>
          <systemPropertyVariables>
            <!-- Ten minutes for each test, times the scale. -->
            <junit.jupiter.execution.timeout.default>${env.PGREPLICA_TIMEOUT_SCALE}0 m</junit.jupiter.execution.timeout.default>
          </systemPropertyVariables>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
