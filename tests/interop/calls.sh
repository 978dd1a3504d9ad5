#!/usr/bin/env bash
# Compiles Calls.java with the stubs in ./java, against Debian's gRPC, and runs it.
set -euo pipefail

jars=(/usr/share/java/{grpc-{api,context,core,netty,protobuf,protobuf-lite,stub},guava}.jar
    /usr/share/java/{protobuf,perfmark-api,geronimo-annotation-1.3-spec}.jar
    /usr/share/java/netty-{buffer,codec,codec-http,codec-http2,common,handler}.jar
    /usr/share/java/netty-{handler-proxy,resolver,transport,transport-native-unix-common}.jar)
path=classes:$(IFS=: && echo "${jars[*]}")
javac -nowarn -encoding UTF-8 -d classes -cp "$path" -sourcepath java "$(dirname "$0")/Calls.java"
exec java -cp "$path" Calls "$@"
