name: node1
keyboard: de
keyboard_variant: nodeadkeys
timezone: Europe/Berlin
time_servers: [ntp.example.org]
root:
  password_hash: "$6$RacetM5pY4xLrFPZ$jRCL3MMR1ulKIYb9R4P4XRJyAi31KZCHKNqUsnxb1QVqNrK/8omyWrL4qeI/5zariRPPwI8H43hvwJK/abJbS/"
network:
  ports: ["52:54:00:AB:00:01", eno2]
  bond: 802.3ad
  vlan: 10
  address: 192.0.2.11/24
  gateway: 192.0.2.1
  dns: [192.0.2.1, "2001:db8::1"]
  search: [example.org]
disks:
  use: [DATA, "/dev/disk/by-path/*-ata-2"]
  erase: true
  root_size: 32G
apt:
  mirror: http://mirror.example.org/debian
  repository: https://example.org/gantry
  suite: ./
  key: mDMEY865UxYJKwYBBAHaRw8BAQdAd7Z0srwuhlB6JKFkcf4HU4SSS/xcRfwEQWzrcrf6AEq0SURlYmlhbiBTdGFibGUgUmVsZWFzZSBLZXkgKDEyL2Jvb2t3b3JtKSA8ZGViaWFuLXJlbGVhc2VAbGlzdHMuZGViaWFuLm9yZz6IlgQTFggAPhYhBE1k/sEZwgKQZ9bnkfjSWFuHg9SBBQJjzrlTAhsDBQkPCZwABQsJCAcCBhUKCQgLAgQWAgMBAh4BAheAAAoJEPjSWFuHg9SBSgwBAP9qpeO5z1s5m4D4z3TcqDo1wez6DNya27QWWoG/4oBsAQCEN8Z00DXagPHbwrvsY2t9BCsT+PgnSn9biobwX7bDDg==
cluster:
  create: lab
finish: poweroff
