#include "tui/view/views.h"

#include "tui/app/core/core.h"
#include "tui/app/page/sections.h"
#include "tui/app/panes.h"

static const SectionRow rows[] = {
    {SECTION_HOME, "Home", &view_dashboard},

    {SECTION_GUESTS, "Guests", &view_guests},
    {SECTION_GUESTS, NULL, &view_object},
    {SECTION_GUESTS, NULL, &view_nodes},
    {SECTION_GUESTS, NULL, &view_node_services},
    {SECTION_GUESTS, NULL, &view_node_disks},
    {SECTION_GUESTS, NULL, &view_setup},
    {SECTION_GUESTS, NULL, &view_repair},
    {SECTION_GUESTS, NULL, &view_management},
    {SECTION_GUESTS, NULL, &view_recovery},
    {SECTION_GUESTS, NULL, &view_returned},

    {SECTION_STORAGE, "Storages", &view_storage,
     "datastores directory nfs zfs lvm ceph iscsi cifs smb"},
    {SECTION_STORAGE, "Volumes", &view_volumes, "disks unused orphans content"},
    {SECTION_STORAGE, "Images", &view_images,
     "isos templates catalogue catalog download upload cloud operating systems"},
    {SECTION_STORAGE, "Ceph", &view_ceph, "osds monitors hyperconverged vsan"},
    {SECTION_STORAGE, NULL, &view_storage_space},

    {SECTION_NETWORK, "Interfaces", &view_links, "bridges bonds vlans nics addresses"},
    {SECTION_NETWORK, "Virtual", &view_vnets, "networks sdn vxlan nat qinq tenants"},
    {SECTION_NETWORK, "Zones", &view_zones, "tenants"},
    {SECTION_NETWORK, "Addresses", &view_vnet_addresses, "ipam dhcp leases dns"},
    {SECTION_NETWORK, "Forwards", &view_vnet_forwards, "ports dnat"},
    {SECTION_NETWORK, "Firewall", &view_firewall,
     "rules security groups ipsets aliases nftables"},
    {SECTION_NETWORK, "Drops", &view_firewall_drops, "firewall log blocked packets"},
    {SECTION_NETWORK, NULL, &view_firewall_rules},
    {SECTION_NETWORK, NULL, &view_firewall_names},
    {SECTION_NETWORK, NULL, &view_firewall_options},

    {SECTION_TIMELINE, "Timeline", &view_timeline},
    {SECTION_TIMELINE, "Tasks", &view_tasks},
    {SECTION_TIMELINE, NULL, &view_task},

    {SECTION_PROBLEMS, "Problems", &view_problems},

    {SECTION_BACKUP, "Jobs", &view_backups},
    {SECTION_BACKUP, "Backups", &view_backup_list, "restore archives vzdump"},
    {SECTION_BACKUP, "Days", &view_backup_days, "calendar nights week saved retry"},
    {SECTION_BACKUP, "Copies", &view_backup_copies, "sync offsite"},
    {SECTION_BACKUP, "Keys", &view_backup_keys, "encryption passphrase"},
    {SECTION_BACKUP, "Snapshots", &view_snapshot_jobs, "rotating"},
    {SECTION_BACKUP, NULL, &view_snapshot_list},
    {SECTION_BACKUP, "Not covered", &view_uncovered, "uncovered unprotected"},

    {SECTION_CLUSTER, "Status", &view_quorum},
    {SECTION_CLUSTER, "HA", &view_ha},
    {SECTION_CLUSTER, NULL, &view_rules},
    {SECTION_CLUSTER, NULL, &view_preview},
    {SECTION_CLUSTER, NULL, &view_balance},
    {SECTION_CLUSTER, "Replicas", &view_replicas, "replication pvesr"},
    {SECTION_CLUSTER, "Sites", &view_sites, "second partner disaster drills"},
    {SECTION_CLUSTER, "Mappings", &view_mappings, "devices resources"},
    {SECTION_CLUSTER, "Users", &view_users,
     "roles tokens permissions groups access acl accounts"},
    {SECTION_CLUSTER, "Notifications", &view_notifications,
     "mail email e-mail webhooks alerts notify"},
    {SECTION_CLUSTER, "Schedules", &view_schedules, "cron timers"},
    {SECTION_CLUSTER, "Updates", &view_guest_updates, "guests patches apt security"},
    {SECTION_CLUSTER, "Pools", &view_pools, "groups"},
    {SECTION_CLUSTER, "Settings", &view_cluster_settings,
     "proxy datacenter options api https certificate fingerprint bandwidth"},

    {SECTION_NONE, NULL, &view_settings},
    {SECTION_NONE, NULL, &view_clusters},
    {SECTION_NONE, NULL, &view_consoles},
    {SECTION_NONE, NULL, &view_messages},
    {.view = NULL},
};

void views_register(void)
{
    static const ViewTable table = {.rows = rows,
                                    .of_object = {[OBJECT_NODE] = &view_object,
                                                  [OBJECT_GUEST] = &view_object,
                                                  [OBJECT_TASK] = &view_task},
                                    .help = &view_help,
                                    .definition = &view_definition,
                                    .node_log = &view_node_log,
                                    .unsaved = &view_unsaved,
                                    .recovery = &view_recovery,
                                    .guest_firewall = &view_guest_firewall,
                                    .firewall_rules = &view_firewall_rules,
                                    .installer = &view_installer,
                                    .site = &view_site};
    view_registry_init(&table);
}
