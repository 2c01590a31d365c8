# Installs version 1 of an empty package, and offers version 2, which asks for a reboot.
mkdir -p probe/DEBIAN repository

build() {
  printf 'Package: headroom-suite-probe\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: a test of headroom\n' \
    "$1" >probe/DEBIAN/control
  printf '#!/bin/sh\n%s\n' "$2" >probe/DEBIAN/postinst
  chmod 755 probe/DEBIAN/postinst
  dpkg-deb --build probe repository/probe.deb
}

build 1 true
dpkg --install repository/probe.deb

build 2 'touch /run/reboot-required'
cat probe/DEBIAN/control - >repository/Packages <<END
Filename: ./probe.deb
Size: $(stat -c %s repository/probe.deb)
SHA256: $(sha256sum <repository/probe.deb | cut -d ' ' -f 1)
END
echo "deb [trusted=yes] file:$PWD/repository ./" >/etc/apt/sources.list.d/headroom-suite.list
