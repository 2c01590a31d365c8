openapi: 3.0.3
info:
  title: headroom agent
  version: v1
  description: >
    The local socket of one agent: HTTP and JSON on a unix socket
    (/run/headroom/headroom.sock, mode 0660, group headroom). Times are RFC 3339
    in UTC; units are part of the names (cores, mib, bytes_per_s, core_seconds, s,
    ms). A value that is not known is null or absent, never zero. Answers may get
    further fields in this version: ignore those that you do not know. Every answer that is
    not 2xx is a problem (RFC 9457); wrong methods have status 405, and requests of more than
    64 KiB 413. The socket headroom-ro.sock beside it is for the group headroom-ro: it is read-only, and
    answers changes with 403. Operators on other machines reach the same paths over TLS at the port
    of the agents' requests (7947), with a certificate from `headroom cert operator`. There
    /v1/incoming and /v1/farewell have status 403, as have all changes by a read-only operator.
  license: {name: Apache-2.0}
servers:
  - url: http://headroom
