/* storage/hook - `gantryd disks prepare|release`, which libvirt runs through conf/before-start
 * with a VM's XML on standard input. `prepare` activates the devices of
 * backend/storage/device.h before QEMU starts, also for an incoming migration. `release`
 * releases them once QEMU has opened them, and again after it has exited. Neither calls
 * libvirt, which waits for the hook, or the agent, which may be down. */
#pragma once

int storage_hook_main(int argc, char **argv);
