<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>@MAVEN_GROUP@</groupId>
  <artifactId>@MAVEN_ARTIFACT@</artifactId>
  <version>@VERSION@</version>
  <name>weir for JUnit</name>
  <description>A broker that speaks Kafka's protocol, with a JUnit extension that gives each test its own</description>
  <url>https://@REPOSITORY@</url>
  <scm><url>https://@REPOSITORY@</url><connection>scm:git:https://@REPOSITORY@.git</connection></scm>
  <developers>
    <developer><name>The weir authors</name><url>https://@REPOSITORY@</url></developer>
  </developers>
  <licenses>
    <license><name>Apache-2.0</name><url>https://www.apache.org/licenses/LICENSE-2.0</url></license>
  </licenses>
  <dependencies>
    <!-- The versions that the jar is compiled with. The application's own versions are the ones that run. -->
    <dependency>
      <groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter-api</artifactId><version>6.1.3</version><scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.platform</groupId><artifactId>junit-platform-launcher</artifactId><version>6.1.3</version><scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>kafka-test-common-runtime</artifactId><version>4.4.0</version><scope>provided</scope>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
