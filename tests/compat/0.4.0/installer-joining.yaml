name: node2
root:
  ssh_keys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIBi/7isp5G6DNzrClxQ5tzPXFDnvykHeO/qvCty2YFu recorded"]
cluster:
  member: 192.0.2.11
  code: 7K3MA-Q0WZD-HX92B-4RTNE
