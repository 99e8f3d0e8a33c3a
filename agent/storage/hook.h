/* storage/hook - `gantryd disks prepare|release`, which libvirt runs through conf/before-start
 * with a VM's XML on standard input: before its QEMU starts, also for an incoming migration,
 * and after it has ended. It brings and takes the devices of backend/storage/device.h, and
 * calls neither libvirt, which waits for it, nor the agent, which may be down.
 */
#pragma once

int storage_hook_main(int argc, char **argv);
