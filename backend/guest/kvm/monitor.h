/* guest/kvm/monitor - QEMU's own commands (QMP), sent through libvirt.
 *
 * For what libvirt has no function for. libvirt marks the domain as tainted
 * ("custom-monitor"), which means nothing but that somebody did this.
 */
#pragma once

#include "backend/guest/kvm/kvm.h"

/* Runs a QMP command. Takes ownership of arguments (may be NULL). file: a descriptor to pass
 * with it, or -1. Returns the reply's "return" as a new reference, or NULL with
 * WIRE_ERROR_FAILED and QEMU's message. */
json_t *kvm_monitor(KvmDomain *domain, const char *command, json_t *arguments, int file,
                    GError **error);
/* The same where only success matters. */
gboolean kvm_monitor_do(KvmDomain *domain, const char *command, json_t *arguments,
                        GError **error);
/* Finds the drive in a query-block result whose QEMU path contains the alias. Returns NULL if
 * there is none, or no alias. */
const json_t *kvm_monitor_drive(const json_t *drives, const char *alias);
