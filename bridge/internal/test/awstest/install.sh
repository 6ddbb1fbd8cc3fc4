#!/usr/bin/env bash
# Installs moto, an emulator of AWS, from PyPI into the user's cache directory, once, and prints the installation's path.
# Needs Python 3.11 or later with the venv module.
set -euo pipefail

# moto with its extras for SQS and EventBridge, the two packages that its server needs, and their dependencies.
packages=(
  blinker==1.9.0 boto3==1.45.8 botocore==1.45.8 certifi==2026.10.19.post1 cffi==2.1.1 charset-normalizer==3.5.3 click==8.5.1
  cryptography==51.0.1 Flask==3.1.3 flask-cors==6.0.5 idna==3.22 itsdangerous==2.2.0 Jinja2==3.1.6 jmespath==1.1.0
  jsonpath-ng==1.18.0 MarkupSafe==3.0.4 moto==5.2.5 pycparser==3.12 python-dateutil==4.0.0 PyYAML==6.0.5 requests==2.34.2 responses==0.26.3
  s3transfer==0.19.5 tzdata==2026.6 urllib3==2.8.1 Werkzeug==3.1.9 xmltodict==1.1.1
)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
prefix=$cache/moto-$(cksum <<<"${packages[*]}" | cut -d' ' -f1) # one directory per list of packages

if [ ! -e "$prefix/.installed" ]; then # a marker, because a virtual environment contains its own path and cannot be renamed
  mkdir -p "$cache"
  (
    flock 9
    [ -e "$prefix/.installed" ] && exit # another process installed it meanwhile
    rm -rf "$prefix"
    python3 -m venv "$prefix" >&2
    "$prefix/bin/pip" install -q --disable-pip-version-check --no-compile "${packages[@]}" >&2
    touch "$prefix/.installed"
  ) 9>"$cache/.moto.lock"
fi
echo "$prefix"
