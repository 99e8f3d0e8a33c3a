/* The driver's table. */
#include "backend/guest/backup.h"
#include "backend/guest/disks.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/needs.h"

const GuestDriver guest_driver_kvm = {
    .name = "kvm",
    .kind = GUEST_KIND_VM,
    .label = "VMs",
    .definition_format = "libvirt-xml",
    .seeded = TRUE,
    .observe = kvm_observe,
    .observe_stop = kvm_observe_stop,
    .observe_look = kvm_observe_look,
    .describe = kvm_describe,
    .fields = kvm_fields,
    .definition = kvm_definition,
    .public_definition = kvm_public_definition,
    .needs = kvm_needs,
    .definition_needs = kvm_definition_needs,
    .unreached = kvm_unreached,
    .removal = kvm_removal,
    .act = kvm_act,
    .recover = kvm_recover,
    .create = kvm_create,
    .settle = kvm_settle,
    .volumes = kvm_volumes,
    .clone = kvm_clone,
    .stream = kvm_stream,
    .ask_agent = kvm_ask_agent,
    .disks = &guest_disks_kvm,
    .mover = &guest_mover_kvm,
    .saver = &guest_saver_kvm,
};
