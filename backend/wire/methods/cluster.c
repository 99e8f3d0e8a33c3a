/* Methods: the cluster, its settings, and changes to its configuration. */
#include "backend/wire/methods/table.h"

static const WireParameter cluster_guests_parameters[] = {
    {"node", WIRE_TYPE_STRING, false, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "only this node's guests"},
    {"search", WIRE_TYPE_STRING, false, 1, 256,
     .help = "only guests with this text in their notes, description or a MAC address"},
    {"named", WIRE_TYPE_STRINGS, false, 0, 256,
     .help = "only guests with one of these IDs, numbers or names, in any case"},
    END_OF_PARAMETERS};

#define LINK_PARAMETERS                                                                        \
    ROW("link0", WIRE_TYPE_STRING, false, 1, 253,                                              \
        .help =                                                                                \
            "the node's address on the first link" BY_DEFAULT("chosen from its networks")),    \
        ROW("link1", WIRE_TYPE_STRING, false, 1, 253,                                          \
            .help = "the node's address on a second link")

static const WireParameter cluster_accept_parameters[] = {
    {"config", WIRE_TYPE_STRING, true, 1, 65536, .help = "corosync.conf of the cluster"},
    {"key", WIRE_TYPE_STRING, true, 1, 8192, .help = "the cluster's key, in base64",
     .secret = true},
    END_OF_PARAMETERS};

static const WireParameter cluster_leave_parameters[] = {
    CONFIRM(63, "this node's name, to confirm"),
    {"alone", WIRE_TYPE_BOOLEAN, false,
     .help = "leave without telling the other nodes, if they removed this one or are gone"},
    END_OF_PARAMETERS};

static const WireParameter cluster_expected_parameters[] = {
    {"votes", WIRE_TYPE_INTEGER, true, 1, 8192, .help = "how many votes to expect"},
    {"confirm", WIRE_TYPE_STRINGS, true, 1, 32,
     .help = "the names of all nodes that are missing, to confirm that they are off"},
    END_OF_PARAMETERS};

#define AUTHORITY                                                                              \
    ROW("authority", WIRE_TYPE_STRING, true, 1, 65536,                                         \
        .help = "the certificate of the device's host, in base64")

static const WireParameter device_add_parameters[] = {
    {"host", WIRE_TYPE_STRING, true, 1, 253,
     .help = "name or address that all nodes reach the device at"},
    {"algorithm", WIRE_TYPE_STRING, false, .choices = "ffsplit|lms",
     .help = "who gets the vote: one half (ffsplit, default) or the last node left (lms)"},
    END_OF_PARAMETERS};

static const WireParameter cluster_address_parameters[] = {
    {"node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the node's name"},
    {"link", WIRE_TYPE_INTEGER, true, 0, 7, .help = "the number of the link"},
    {"address", WIRE_TYPE_STRING, true, 1, 253, .help = "the node's new address on that link"},
    {"also", WIRE_TYPE_STRINGS, false, 1, 31,
     .help = "NODE=ADDRESS of other nodes whose address on that link has changed"},
    END_OF_PARAMETERS};

static const WireParameter settings_parameters[] = {
    {"description", WIRE_TYPE_STRING, false, 0, 256, .label = "Description",
     .help = "a one-line description of the cluster"},
    {"notes", WIRE_TYPE_STRING, false, 0, WIRE_STRING_MAX, .label = "Notes",
     .help = "free text"},
    {"move_bandwidth", WIRE_TYPE_INTEGER, false, 0, 1048576, .label = "Migration limit",
     .unit = "MiB/s", .help = "default bandwidth limit of a migration in MiB/s; 0: no limit"},
    {"move_link", WIRE_TYPE_INTEGER, false, 0, 7, .label = "Migration link",
     .help = "default cluster link for migrations and copies, used while it is up"},
    {"move_network", WIRE_TYPE_STRING, false, 0, 64, .label = "Migration network",
     .help = "a subnet for migrations and replication, such as 10.1.0.0/24; used instead of "
             "the link while it is up"},
    {"drain_order", WIRE_TYPE_STRING, false, .choices = "as-listed|small-first|large-first",
     .label = "Drain order",
     .help = "which guests migrate first in a drain, by the size of memory and disks to copy"},
    {"drain_parallel", WIRE_TYPE_INTEGER, false, 1, 8, .label = "Drain at once",
     .help = "how many guests migrate at once in a drain"},
    {"ha_shutdown", WIRE_TYPE_STRING, false, .choices = "conditional|freeze|failover|migrate",
     .label = "HA at shutdown",
     .help = "what high-availability guests do when their node shuts down: wait for it "
             "(freeze), start elsewhere (failover), wait only if it reboots (conditional), or "
             "migrate and come back (migrate)"},
    {"ha_lease", WIRE_TYPE_INTEGER, false, 0, 60, .label = "HA lease", .unit = "s",
     .help = "seconds (at least 5) that a node may be cut off before its high-availability "
             "guests start elsewhere; 0: use ha.lease of gantryd.yaml"},
    {"ha_boot_wait", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .label = "HA wait after boot",
     .unit = "s",
     .help = "how long guests wait for a slow node after the whole cluster was off" BY_DEFAULT(
         "300")},
    {"http_proxy", WIRE_TYPE_STRING, false, 0, 512, .syntax = WIRE_SYNTAX_URL,
     .label = "HTTP proxy",
     .help = "the proxy for downloads, webhooks, buckets and backup servers, http://HOST:PORT"},
    {"no_proxy", WIRE_TYPE_STRING, false, 0, 2048, .label = "No proxy for",
     .help = "domains, addresses and subnets that are reached directly, separated by commas"},
    {"http_ca", WIRE_TYPE_STRING, false, 0, WIRE_STRING_MAX, .label = "HTTPS authorities",
     .help = "the PEM text of private CAs to trust for downloads, webhooks, buckets and backup "
             "servers"},
    {"unset", WIRE_TYPE_STRINGS, false, 1, 16, .help = "settings to reset to their defaults"},
    REVISION,
    END_OF_PARAMETERS};

FIELDS(cluster_guest_fields, FIELD("id", TEXT, "the guest, as vm/100", "ID"),
       FIELD("name", TEXT, "its name", "NAME"), FIELD("node", TEXT, "its node", "NODE"),
       FIELD("state", STRING, "left if its node has left the cluster", "STATE"),
       FIELD("tags", STRINGS, "its tags", "TAGS"), FIELD("type", STRING, "vm or ct"),
       FIELD("native", STRING, "libvirt's UUID, or the container's directory"),
       FIELD("pool", STRING, "its pool"),
       FIELD("site", STRING, "the other site that protects it, or that has taken it over"),
       FIELD("site_state", STRING, "with site: protected, leaving, original or arriving"),
       FIELD("match", STRING, "with search: the line or MAC address that matches"));

FIELDS(cluster_node_fields, FIELD("name", STRING, "its name", "NODE"),
       FIELD("number", INTEGER, "its corosync ID", "ID"),
       FIELD("member", BOOLEAN, "it is online", "SEEN"),
       FIELD("cpus", INTEGER, "logical processors", "CPUS"),
       FIELD("memory", INTEGER, "its memory", "MEMORY", AS_BYTES),
       FIELD("kvm", BOOLEAN, "it can use KVM", "KVM"),
       FIELD("agent", STRING, "its version of Gantry", "AGENT"),
       FIELD("addresses", STRINGS, "of its cluster links", "ADDRESSES"));

FIELDS(member_fields, FIELD("name", TEXT, "its name"), FIELD("member", BOOLEAN, "it is online"),
       FIELD("local", BOOLEAN, "it is this node"), FIELD("votes", INTEGER, "its votes"),
       FIELD("addresses", JSON, "by link; null for a link that was removed"),
       FIELD("agent", STRING, "its version of Gantry"),
       FIELD("lost_since", INTEGER, "when it went offline", NULL, AS_WHEN),
       FIELD("clock_ms", NUMBER, "how far its clock is ahead"),
       FIELD("clock_uncertainty_ms", NUMBER, "the uncertainty of the clock offset"),
       FIELD("store", JSON, "its store, as below; null if its agent does not report"));

FIELDS(store_report_fields, FIELD("state", TEXT, "working, or why the store is not working"),
       FIELD("revision", INTEGER, "its revision"),
       FIELD("voting", BOOLEAN, "in a row of nodes: it counts towards the store's majority"));

FIELDS(quorum_device_status_fields, FIELD("host", TEXT, "the quorum device"),
       FIELD("voting", BOOLEAN, "it votes"), FIELD("votes", INTEGER, "how many votes it has"),
       FIELD("algorithm", STRING, "ffsplit or lms"),
       FIELD("state", STRING, "of its connection, in corosync's words"),
       FIELD("tls", TEXT, "whether that is encrypted, in corosync's words"),
       FIELD("encrypted", BOOLEAN, "the connection uses TLS"));

FIELDS(link_fields, FIELD("node", TEXT, "the node at the other end"),
       FIELD("link", INTEGER, "the link's number"),
       FIELD("address", STRING, "that node's address on it"),
       FIELD("state", TEXT, "connected or down"),
       FIELD("latency_ms", NUMBER, "its latency, while it is connected"),
       FIELD("lost", INTEGER, "how often it went down"));

FIELDS(ring_statistics_fields, FIELD("token_timeout_ms", INTEGER, "the token's timeout"),
       FIELD("lost_tokens", INTEGER, "tokens lost since corosync started"),
       FIELD("retransmitted", INTEGER, "messages retransmitted"),
       FIELD("gathers", INTEGER, "how often the ring re-formed"));

FIELDS(cluster_problem_fields, FIELD("severity", TEXT, "warning or error"),
       FIELD("object", STRING, "the affected object"),
       FIELD("text", TEXT, "what is wrong, and what to do"));

const WireMethod wire_methods_cluster[] = {
    READ_STORE(
        "cluster.guests", cluster_guests_parameters,
        "all guests in the cluster's store, including those on nodes that are down",
        "guests: id, type, name, native, node, state (left: its node has left the cluster) and "
        "tags",
        RETURNS(FIELD("reserved", STRINGS,
                      "free numbers that a schedule, a volume or firewall rules refer to"),
                FIELD("retired", JSON, "the numbers of deleted guests, as pairs [first, last]"),
                FIELD("former_volumes", STRINGS,
                      "with named: the last paths of disks that those guests had")),
        LISTS({"guests", "cluster_guest", cluster_guest_fields})),
    READ("cluster.status", NULL, "the status of this node's cluster", "the status",
         RETURNS(FIELD("node", STRING, "this node"),
                 FIELD("cluster", STRING, "the cluster's name"),
                 FIELD("state", TEXT, "none, absent, silent or up"),
                 FIELD("age", NUMBER, "of the membership data", NULL, AS_SECONDS),
                 FIELD("quorate", BOOLEAN, "this node has quorum"),
                 FIELD("members", INTEGER, "the number of online nodes"),
                 FIELD("votes", INTEGER, "their votes"),
                 FIELD("expected", INTEGER, "the votes of all nodes"),
                 FIELD("quorum", INTEGER, "the votes needed for quorum"),
                 FIELD("config_version", INTEGER, "of corosync.conf"),
                 FIELD("ring", STRING, "corosync's ring ID"),

                 FIELD("settings", JSON, "as in cluster.settings"),
                 FIELD("unreachable_addresses", JSON,
                       "addresses of this node that no link can use, with the reasons")),
         LISTS({"nodes", "member", member_fields}, {"links", "cluster_link", link_fields},
               {"store", "store_report", store_report_fields, .single = true},
               {"device", "quorum_device_status", quorum_device_status_fields, .single = true},
               {"ring_statistics", "ring_statistics", ring_statistics_fields, .single = true},
               {"problems", "cluster_problem", cluster_problem_fields})),
    READ_STORE("cluster.nodes", NULL,
               "all nodes in the cluster's store, including those that are down",
               "nodes: name, number, addresses, member, agent, cpus, memory and kvm",
               LISTS({"nodes", "cluster_node", cluster_node_fields})),
    READ_STORE("cluster.settings", NULL, "the cluster-wide settings", "the settings",
               RETURNS(FIELD("settings", JSON, "the effective values"),
                       FIELD("set", STRINGS, "the names of those that were set explicitly"),
                       FIELD("revision", INTEGER, "for cluster.settings_set"))),
    STORED("cluster.settings_set", ADMIN, settings_parameters, "changes cluster-wide settings",
           "an empty object"),
    READ_STORE("cluster.console", NULL, "the console defaults for all users", "the defaults",
               RETURNS(FIELD("text", TEXT, "YAML, or null"),
                       FIELD("revision", INTEGER, "for cluster.console_set"))),
    STORED("cluster.console_set", ADMIN,
           PARAMETERS(
               {"text", WIRE_TYPE_STRING, true, 0, WIRE_STRING_MAX,
                .help = "YAML with charts, skin, styles, keys and columns; empty removes them"},
               REVISION),
           "sets the console's default appearance and keys for all users", "an empty object"),
    TASK_COMMAND(
        "cluster.create", ADMIN,
        PARAMETERS({"name", WIRE_TYPE_STRING, true, 1, 32, .help = "the cluster's name"},
                   LINK_PARAMETERS),
        "creates a cluster with this node as its only member"),
    {"cluster.add", ADMIN, false, true,
     PARAMETERS(
         {"node", WIRE_TYPE_STRING, true, 1, 63, .help = "the name of the node that joins"},
         LINK_PARAMETERS),
     "adds a node to this node's cluster, and removes it again if it fails to join",
     "task (null: the node is in corosync.conf already), config and key for cluster.accept"},
    TASK_ROW("cluster.accept", ADMIN, cluster_accept_parameters,
             "joins a cluster, using the result of cluster.add on a member"),
    TASK_COMMAND("cluster.remove", ADMIN,
                 PARAMETERS({"node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
                             .help = "the node's name"},
                            CONFIRM(63, "the node's name, to confirm that it is switched off")),
                 "removes a dead node, which must be switched off, from the cluster"),
    TASK_COMMAND("cluster.leave", ADMIN, cluster_leave_parameters,
                 "takes this node out of its cluster"),
    TASK_COMMAND("cluster.expected", ADMIN, cluster_expected_parameters,
                 "lowers the expected votes while nodes are down"),
    CHANGE("cluster.device_prepare", ADMIN, PARAMETERS(AUTHORITY),
           "creates a key and a certificate request for a quorum device", "request",
           RETURNS(FIELD("request", TEXT, "in base64, to be signed"))),
    CHANGE("cluster.device_certify", ADMIN,
           PARAMETERS({"certificate", WIRE_TYPE_STRING, true, 1, 65536,
                       .help = "the certificate signed by the device's host, in base64"}),
           "imports the signed certificate for the quorum device", "bundle",
           RETURNS(FIELD("bundle", TEXT, "in base64, for the other nodes"))),
    CHANGE("cluster.device_accept", ADMIN,
           PARAMETERS(AUTHORITY,
                      {"bundle", WIRE_TYPE_STRING, true, 1, 65536,
                       .help = "the certificate and key from cluster.device_certify, in base64",
                       .secret = true}),
           "imports the quorum device certificate and key from another node",
           "an empty object"),
    TASK_ROW("cluster.device_add", ADMIN, device_add_parameters,
             "adds a quorum device to the cluster"),
    TASK_ROW("cluster.device_remove", ADMIN,
             PARAMETERS(CONFIRM(253, "the device's host, to confirm")),
             "takes the quorum device out of the cluster"),
    TASK_ROW("cluster.address", ADMIN, cluster_address_parameters,
             "changes a node's address on a link"),
    TASK_ROW("cluster.link_add", ADMIN,
             PARAMETERS({"addresses", WIRE_TYPE_STRINGS, true, 1, 32,
                         .help = "NODE=ADDRESS of every node"}),
             "adds a link between all nodes"),
    TASK_ROW(
        "cluster.link_remove", ADMIN,
        PARAMETERS({"link", WIRE_TYPE_INTEGER, true, 0, 7, .help = "the number of the link"}),
        "removes a link"),
    TASK_ROW(
        "cluster.rename", ADMIN,
        PARAMETERS({"name", WIRE_TYPE_STRING, true, 1, 32, .help = "the cluster's new name"}),
        "renames the cluster, and restarts corosync on one node at a time"),
    CHANGE("cluster.key_accept", ADMIN,
           PARAMETERS({"key", WIRE_TYPE_STRING, true, 1, 8192, .help = "the new key, in base64",
                       .secret = true}),
           "stores a new cluster key; cluster.rekey activates it once all nodes have it",
           "key, its name"),
    TASK_ROW("cluster.rekey", ADMIN,
             PARAMETERS({"key", WIRE_TYPE_STRING, true, 64, 64,
                         .help = "the new key's name, from cluster.key_accept"}),
             "activates the new key on all nodes at once"),
    {"cluster.resync", ADMIN, false, true,
     PARAMETERS(CONFIRM(63, "this node's name, to confirm")),
     "replaces this node's diverged store with the cluster's copy", "an empty object",
     .command = true},
    {"cluster.recover", ADMIN, false, true,
     PARAMETERS(
         {"confirm", WIRE_TYPE_STRINGS, true, 1, 32,
          .help =
              "the names of all nodes whose copy of the store is missing (changes that only "
              "they have are lost)"}),
     "lets the remaining nodes continue without the lost nodes' copies of the store",
     "an empty object", .command = true},
    TASK_COMMAND("cluster.restart", ADMIN, NULL,
                 "restarts corosync on this node and waits until it is back"),
    {.name = NULL},
};
