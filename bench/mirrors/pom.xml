<?xml version="1.0" encoding="UTF-8"?>
<!-- MirrorMaker 2, from its published jars. connect-mirror 4.4.0 could not be resolved, so this is the nearest version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ailurus.compat</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../compat/pom.xml</relativePath>
  </parent>
  <groupId>ailurus.bench</groupId>
  <artifactId>mirror-maker</artifactId>
  <packaging>pom</packaging>
  <properties>
    <kafka>4.3.2</kafka>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror</artifactId>
      <version>${kafka}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-runtime</artifactId>
      <version>${kafka}</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
