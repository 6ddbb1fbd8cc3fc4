#!/usr/bin/env bash
# Downloads the jars of the Pulsar broker into the user's cache directory, once, and prints their directory. Needs Maven.
set -euo pipefail

version=4.2.4
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
prefix=$cache/pulsar-$version

if [ ! -d "$prefix/lib" ]; then
  mkdir -p "$prefix"
  (
    flock 9
    [ -d "$prefix/lib" ] && exit # another process installed it meanwhile
    cd "$prefix"
    rm -rf partial
    # Pulsar's parent POM pins the versions of the broker's dependencies.
    cat >pom.xml <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>weir</groupId><artifactId>pulsar-server</artifactId><version>1</version>
  <dependencyManagement><dependencies><dependency>
    <groupId>org.apache.pulsar</groupId><artifactId>pulsar</artifactId><version>$version</version><type>pom</type><scope>import</scope>
  </dependency></dependencies></dependencyManagement>
  <dependencies><dependency>
    <groupId>org.apache.pulsar</groupId><artifactId>pulsar-broker</artifactId><version>$version</version>
  </dependency></dependencies>
</project>
POM
    mvn -q -B dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=partial >&2
    mv partial lib
  ) 9>"$cache/.pulsar.lock"
fi
echo "$prefix/lib"
