#!/usr/bin/env bash
# Installs PostgreSQL 18 from conda-forge, once, and prints the directory of its programs. Needs micromamba.
# The server cannot run as root, nor read root's cache directory, so root installs it in /var/tmp.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
[ "$(id -u)" != 0 ] || cache=/var/tmp/weir
prefix=$cache/postgresql-18

if [ ! -e "$prefix/.installed" ]; then # a marker, because a conda environment contains its own path and cannot be renamed
  mkdir -p "$cache"
  (
    flock 9
    [ -e "$prefix/.installed" ] && exit # another process installed it meanwhile
    rm -rf "$prefix"
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge 'postgresql=18' >&2
    touch "$prefix/.installed"
  ) 9>"$cache/.postgresql.lock"
fi
echo "$prefix/bin"
