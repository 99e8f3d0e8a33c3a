"""disk_io_node.py IMAGES - the part of disk_io.py that runs in the node. Prints microseconds a read, by round."""
import json
import os
import re
import subprocess
import sys
import time
import tty
from pathlib import Path

ROUNDS, READS = 21, 1000
BOOT = f'{sys.argv[1]}/lab.iso'
DATA = '/srv/local/data.qcow2'
PROXMOX = 'format=qcow2,cache=none,aio=io_uring,discard=on,detect-zeroes=unmap'
# What Gantry's VM has besides its disk, with QEMU's defaults as under Proxmox VE. The main loop polls them all.
DEVICES = ('-netdev tap,id=net,script=no,downscript=no -device virtio-net-pci,netdev=net -device virtio-rng-pci '
           '-device virtio-balloon-pci,free-page-reporting=on -device qemu-xhci -device usb-tablet '
           '-vnc unix:/run/peer.vnc -qmp unix:/run/peer.qmp,server=on,wait=off '
           '-chardev socket,id=agent,path=/run/peer.qga,server=on,wait=off -device virtio-serial '
           '-device virtserialport,chardev=agent,name=org.qemu.guest_agent.0')


def sh(script):
    return subprocess.check_output(['sh', '-ec', script], text=True).strip()


class Guest:
    """A booting VM with a shell on its serial port. Its disk starts with the program that reads it."""

    def __init__(self, pid_file, terminal):
        self.pid = int(Path(pid_file).read_text())
        self.terminal = os.open(terminal, os.O_RDWR | os.O_NOCTTY)
        tty.setraw(self.terminal)
        self.expect(rb'(?s)GUEST READY.*# ')
        self.run('dd if=/dev/sda of=/reads bs=1M count=2 && chmod +x /reads && /reads /dev/sda 800')

    def expect(self, pattern):
        said = b''
        while not (found := re.search(pattern, said)):
            said += os.read(self.terminal, 4096) or sys.exit(f'the VM has ended: {said}')
        return found

    def run(self, command):
        os.write(self.terminal, f'{command}; echo status=$?\n'.encode())
        if self.expect(rb'status=(\d)')[1] != b'0':
            sys.exit(f'{command} failed in the VM')

    def nanoseconds(self):
        """Of QEMU's threads, also ended ones and io_uring's workers, but the vCPU, which is the guest's work."""
        process_clock = (~self.pid << 3) | 2  # as clock_getcpuclockid(3)
        vcpu, = (task for task in Path(f'/proc/{self.pid}/task').iterdir() if 'CPU' in (task / 'comm').read_text())
        return time.clock_gettime_ns(process_clock) - int((vcpu / 'schedstat').read_text().split()[0])

    def cost(self):
        before = self.nanoseconds()
        self.run(f'/reads /dev/sda {READS}')
        return round((self.nanoseconds() - before) / READS / 1000, 1)


def with_gantry(name, options='', tune=False):
    sh(f'gantry guest create vm {name} --image {DATA} --disk 256M --iso {BOOT} --memory 200M {options}')
    if tune:
        sh(f'gantry guest tune {name} --keep iothread --yes')  # before QEMU 10, it would suspend the thread
    sh(f'gantry guest start {name}')
    return Guest(f'/run/libvirt/qemu/{name}.pid', sh(f'virsh ttyconsole {name}'))


def with_qemu(name, controller):
    said = sh(f'qemu-img convert -O qcow2 {DATA} {DATA}.{name}; sync; '
              f'qemu-system-x86_64 -name {name},debug-threads=on -machine q35,accel=kvm:tcg,hpet=off -m 200 '
              f'-display none -nic none -serial pty -cdrom {BOOT} -drive file={DATA}.{name},if=none,id=data,{PROXMOX} '
              f'{controller} -device scsi-hd,drive=data -daemonize -pidfile /run/{name}.pid 2>&1')
    return Guest(f'/run/{name}.pid', re.search(r'/dev/pts/\d+', said)[0])


def main():
    sh(f'cd /srv/local; cc -O2 -static -D_GNU_SOURCE -o reads {Path(__file__).with_name("random_reads.c")}; '
       f'cat reads /dev/urandom | head -c 256M >raw; qemu-img convert -f raw -O qcow2 raw {DATA}')
    guests = {
        'a new VM': with_gantry('ours'),
        'with --iothread': with_gantry('threaded', '--iothread'),
        'with --iothread, tuned': with_gantry('tuned', '--iothread', tune=True),
        'QEMU, same devices': with_qemu('alike', f'-device virtio-scsi-pci {DEVICES}'),
        'QEMU, only the disk': with_qemu('plain', '-device virtio-scsi-pci'),
        'QEMU, only the disk, I/O thread': with_qemu(
            'wizard', '-object iothread,id=io -device virtio-scsi-pci,iothread=io'),
    }
    costs = {name: [] for name in guests}
    for _ in range(ROUNDS):
        for name, guest in guests.items():
            costs[name].append(guest.cost())
    print(json.dumps(costs))


main()
