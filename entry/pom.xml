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

  <artifactId>entry</artifactId>
  <description>The functions exported to C; the only Java that knows it is compiled to C.</description>

  <properties>
    <teavm.output>${project.build.directory}/generated-c</teavm.output>
    <!-- true: the generated code can check its whole heap at each collection. Slow, for tests. -->
  </properties>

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
      <groupId>org.teavm</groupId>
      <artifactId>teavm-interop</artifactId>
      <version>${teavm.version}</version>
    </dependency>
    <dependency>
      <groupId>org.teavm</groupId>
      <artifactId>teavm-classlib</artifactId>
      <version>${teavm.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>com.tngtech.archunit</groupId>
      <artifactId>archunit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <profiles>
    <!-- ./dev build asks for it, and only when something that TeaVM reads has changed. -->
    <profile>
      <id>native</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.teavm</groupId>
            <artifactId>teavm-maven-plugin</artifactId>
            <executions>
              <execution>
                <id>native</id>
                <phase>process-classes</phase>
                <goals>
                  <goal>compile</goal>
                </goals>
                <configuration>
                  <targetType>C</targetType>
                  <mainClass>pgreplica.entry.NativeEntry</mainClass>
                  <targetDirectory>${teavm.output}</targetDirectory>
                  <minifying>false</minifying>
                  <strict>true</strict>
                  <!-- FULL inlines in Java, which doubles the C and the time to compile it. -->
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
