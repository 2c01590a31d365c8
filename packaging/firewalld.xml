<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>headroom</short>
  <description>Gossip, requests and VM migrations between the hosts of a headroom cluster.</description>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7946"/>
  <port protocol="tcp" port="7947"/>
</service>
