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

  <artifactId>simulator</artifactId>
  <description>Seeded simulation, explorer, promise checkers, the twin test.</description>

  <dependencies>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>core</artifactId>
    </dependency>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>codec</artifactId>
    </dependency>
    <dependency>
      <groupId>pgreplica</groupId>
      <artifactId>entry</artifactId>
    </dependency>
    <dependency>
      <groupId>info.picocli</groupId>
      <artifactId>picocli</artifactId>
    </dependency>
    <dependency>
      <groupId>com.tngtech.archunit</groupId>
      <artifactId>archunit</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.platform</groupId>
      <artifactId>junit-platform-launcher</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <profiles>
    <!-- PIT, which ./dev pit runs on the classes of core. -->
    <profile>
      <id>pit</id>
      <dependencies>
        <dependency>
          <groupId>org.pitest</groupId>
          <artifactId>pitest-command-line</artifactId>
          <version>1.31.0</version>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>org.pitest</groupId>
          <artifactId>pitest-junit5-plugin</artifactId>
          <version>1.2.3</version>
          <scope>test</scope>
        </dependency>
      </dependencies>
    </profile>
    <!-- HeapProbe as C, on its own: tools/heap-fixes shows with it what our changes to TeaVM are for. -->
    <profile>
      <id>probe</id>
      <dependencies>
        <dependency>
          <groupId>org.teavm</groupId>
          <artifactId>teavm-classlib</artifactId>
          <version>${teavm.version}</version>
          <scope>provided</scope>
        </dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin>
            <groupId>org.teavm</groupId>
            <artifactId>teavm-maven-plugin</artifactId>
            <executions>
              <execution>
                <id>probe</id>
                <phase>process-classes</phase>
                <goals>
                  <goal>compile</goal>
                </goals>
                <configuration>
                  <targetType>C</targetType>
                  <mainClass>pgreplica.simulator.twin.HeapProbe</mainClass>
                  <targetDirectory>${teavm.output}</targetDirectory>
                  <minifying>false</minifying>
                  <strict>true</strict>
                  <optimizationLevel>ADVANCED</optimizationLevel>
                  <heapDump>true</heapDump>
                  <stopOnErrors>true</stopOnErrors>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
