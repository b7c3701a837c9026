#!/usr/bin/env bash
# build.sh ARCHIVE FOLDER: builds the image from a portable archive, as root, and writes it into FOLDER as moldau.oci.tar
# and moldau.docker.tar. The system around it comes from this machine's Debian sources. ARCHIVE may also be the Debian
# package moldau.
set -euo pipefail
umask 022
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")

fail() {
  echo "build.sh: $*" >&2
  exit 1
}

[ $# = 2 ] || fail "usage: build.sh ARCHIVE FOLDER"
[ "$(id -u)" = 0 ] || fail "building the image needs root"
product=$1
output=$(realpath "$2")
[ -f "$product" ] || fail "there is no file $product"
[ -d "$output" ] || fail "there is no folder $2"

debian_sources() {
  # shellcheck disable=SC2016 # apt expands these.
  apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' 'Created-By: Packages' 'Origin: Debian' \
    'Component: main' | grep -v -e -backports -e -proposed | sort -u || true
}

work=$(mktemp -d)
# A failed mmdebstrap may leave /proc and /dev mounted in the folder.
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"

# Health checks in compose files call curl and nc, and the Helm chart's scripts call openssl. The SQL shell loads libedit.
options=(--include="ca-certificates,curl,libedit2,netcat-openbsd,openssl,passwd,tzdata")
if [[ $product == *.deb ]]; then
  version=$(dpkg-deb --field "$product" Version)
  install -m 644 "$product" "$work/moldau.deb"
  options+=(--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount --include="$work/moldau.deb")
else
  mkdir "$work/moldau"
  tar --extract --no-same-owner --strip-components=1 --file "$product" --directory "$work/moldau"
  version=$(grep -soP '"version": "\K[^"]+' "$work/moldau/share/moldau/platform.json") ||
    fail "$product isn't a portable archive: ./dev package portable makes one"
fi

[ -n "$(debian_sources)" ] || apt-get -q update
debian_sources >"$work/sources.list"
[ -s "$work/sources.list" ] || fail "apt has no source of Debian's packages on this machine"
# Proxies and the like.
apt-config dump | grep -E '^Acquire::(https?::|Check-)' >"$work/apt.conf" || true
echo 'Acquire::Retries "5";' >>"$work/apt.conf"

release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
mmdebstrap --mode=root --variant=essential --format=directory --aptopt="$work/apt.conf" \
  --dpkgopt=force-unsafe-io "${options[@]}" "$release" "$work/root" "$work/sources.list" </dev/null

if [ -d "$work/moldau" ]; then
  # Below /usr, the archive's libraries would be found by the system's programs too.
  mv "$work/moldau" "$work/root/opt/moldau"
  # The Debian package's paths lead there, for users who add connectors to /usr/lib/moldau.
  for path in bin/moldau lib/moldau share/moldau share/doc/moldau; do
    ln -sT "/opt/moldau/$path" "$work/root/usr/$path"
  done
fi

# These describe the build machine. The image has no apt.
rm -rf "$work"/root/{etc/apt,etc/hostname,etc/resolv.conf,var/lib/apt,var/cache/apt,var/log/*}
# Excluding these during the installation would take mmdebstrap much longer.
rm -rf "$work"/root/usr/share/{info,locale,man}/*
find "$work/root/usr/share/doc" -type f ! -name copyright ! -path "$work/root/usr/share/doc/moldau/*" -delete
find "$work/root" -xdev -type f -perm /6000 -exec chmod ug-s {} +
mkdir "$work/context"
tar --create --numeric-owner --one-file-system --exclude='./dev/*' --file "$work/context/root.tar" -C "$work/root" .
cp -r "$here/scripts" "$work/context"

# These options need neither a Docker engine nor overlay mounts. Only Docker's format has health checks.
buildah=(buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs)
"${buildah[@]}" build --isolation chroot --format docker --tag moldau --file "$here/Containerfile" \
  --build-arg "VERSION=$version" "$work/context"
rm -f "$output"/moldau.{oci,docker}.tar
# The name that `docker load` gives moldau:latest.
name=docker.io/library/moldau:latest
"${buildah[@]}" push --quiet --disable-compression --format oci moldau "oci-archive:$output/moldau.oci.tar:$name"
"${buildah[@]}" push --quiet moldau "docker-archive:$output/moldau.docker.tar:moldau:latest"
chmod 644 "$output"/moldau.{oci,docker}.tar
echo "The image is in $output/moldau.oci.tar, and for docker load in $output/moldau.docker.tar."
