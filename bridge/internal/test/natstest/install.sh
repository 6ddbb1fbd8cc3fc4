#!/usr/bin/env bash
# Builds nats-server from its Go module into the user's cache directory, once, and prints the directory.
# Debian's version has no atomic batches.
set -euo pipefail

version=v2.15.3
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
prefix=$cache/nats-server-$version

if [ ! -x "$prefix/nats-server" ]; then
  mkdir -p "$prefix"
  (
    flock 9
    [ -x "$prefix/nats-server" ] && exit # another process built it meanwhile
    GOBIN=$prefix/new go install "github.com/nats-io/nats-server/v2@$version" >&2
    mv "$prefix/new/nats-server" "$prefix/"
  ) 9>"$cache/.nats-server.lock"
fi
echo "$prefix"
