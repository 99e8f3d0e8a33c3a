name: node3
domain: example.org
root:
  password_hash: "$6$RacetM5pY4xLrFPZ$jRCL3MMR1ulKIYb9R4P4XRJyAi31KZCHKNqUsnxb1QVqNrK/8omyWrL4qeI/5zariRPPwI8H43hvwJK/abJbS/"
  ssh_password: true
disks:
  use: [DATA]
  damage: ["/dev/disk/by-path/*-ata-2"]
  erase: true
