#!/usr/bin/env python3
# plain: AddressSanitizer does not run under User-mode Linux
# long: every program is slow to start in the kernel lab
"""test_volume_matrix_lvm.py - what VMs can do on LVM thin (volume_matrix.py)."""
import kernel_lab
import volume_matrix


def test(lab):
    lab.thin_pool()
    lab.start_libvirt()
    site = volume_matrix.ThinSite(lab, lab.start_agent())
    volume_matrix.walk(site, ("lvmthin",))
    volume_matrix.thin(site, "lvmthin")


kernel_lab.run(test)
