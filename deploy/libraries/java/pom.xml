<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>

  <groupId>preau</groupId>
  <artifactId>preau-lease</artifactId>
  <version>0.7.0</version>
  <name>Préau</name>
  <description>Servlet filter, client and holder that ask Préau's gates who may enter a portal</description>
  <licenses>
    <license>
      <name>MIT OR Apache-2.0</name>
    </license>
  </licenses>

  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <maven.compiler.release>17</maven.compiler.release>
    <gson.version>2.10</gson.version>
    <servlet.version>10.1.34</servlet.version>
  </properties>

  <profiles>
    <!-- Debian's Maven repository has its own names for versions. -->
    <profile>
      <id>debian</id>
      <activation>
        <file>
          <exists>${maven.repo.local}/org/apache/tomcat/tomcat-servlet-api/10.x</exists>
        </file>
      </activation>
      <properties>
        <gson.version>debian</gson.version>
        <servlet.version>10.x</servlet.version>
      </properties>
    </profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <version>${gson.version}</version>
    </dependency>
    <!-- Only the filter and the listener need it, so Vert.x runs without. -->
    <dependency>
      <groupId>org.apache.tomcat</groupId>
      <artifactId>tomcat-servlet-api</artifactId>
      <version>${servlet.version}</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.3.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.10.1</version>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.3.0</version>
      </plugin>
      <!-- The tests run the library from outside, so the build needs no Surefire. -->
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>2.22.2</version>
        <executions>
          <execution>
            <id>default-test</id>
            <phase>none</phase>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
