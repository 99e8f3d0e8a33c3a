/* storage/hook - `gantryd disks prepare|release`, which libvirt runs through conf/before-start
 * with a VM's XML on standard input. `prepare` brings the devices of backend/storage/device.h
 * before QEMU starts, also for an incoming migration. `release` lets go of them once QEMU has
 * them open, and again when it has ended. Neither calls libvirt, which waits for the hook, or
 * the agent, which may be down.
 */
#pragma once

int storage_hook_main(int argc, char **argv);
