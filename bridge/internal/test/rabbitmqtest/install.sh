#!/usr/bin/env bash
# Installs RabbitMQ and Erlang from conda-forge into the user's cache directory, once, and prints the installation's path.
# Needs micromamba. Debian's RabbitMQ 3 lacks the default delivery limit of quorum queues, which the tests depend on.
set -euo pipefail

version=4.2.5
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
prefix=$cache/rabbitmq-$version

if [ ! -e "$prefix/.installed" ]; then # a marker, because a conda environment contains its own path and cannot be renamed
  mkdir -p "$cache"
  (
    flock 9
    [ -e "$prefix/.installed" ] && exit # another process installed it meanwhile
    rm -rf "$prefix"
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "rabbitmq-server=$version" >&2
    touch "$prefix/.installed"
  ) 9>"$cache/.rabbitmq.lock"
fi
echo "$prefix"
