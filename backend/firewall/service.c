#include "backend/firewall/service.h"

#include "backend/base/each.h"

#include <netdb.h>
#include <string.h>

enum { ENTRY_MAX = 1024 /* bytes per entry of /etc/services */ };

/* ---- protocols ---- */

static const struct {
    const char *name;
    int number;
} protocols[] = {
    {"tcp", IPPROTO_TCP},       {"udp", IPPROTO_UDP},          {"icmp", IPPROTO_ICMP},
    {"icmpv6", IPPROTO_ICMPV6}, {"ipv6-icmp", IPPROTO_ICMPV6}, {"igmp", IPPROTO_IGMP},
    {"sctp", IPPROTO_SCTP},     {"dccp", IPPROTO_DCCP},        {"udplite", IPPROTO_UDPLITE},
};

int firewall_protocol_number(const char *name)
{
    guint64 number;
    struct protoent entry, *found = NULL;
    char buffer[ENTRY_MAX];

    for (size_t i = 0; i < G_N_ELEMENTS(protocols); i++)
        if (g_ascii_strcasecmp(name, protocols[i].name) == 0)
            return protocols[i].number;
    if (g_ascii_string_to_unsigned(name, 10, 0, 255, &number, NULL))
        return (int)number;

    (void)getprotobyname_r(name, &entry, buffer, sizeof buffer, &found);
    return found && found->p_proto <= 255 ? found->p_proto : FIREWALL_ANY;
}

const char *firewall_protocol_name(int number)
{
    for (size_t i = 0; i < G_N_ELEMENTS(protocols); i++)
        if (protocols[i].number == number)
            return protocols[i].name;
    return NULL;
}

gboolean firewall_protocol_has_ports(int number)
{
    return number == IPPROTO_TCP || number == IPPROTO_UDP || number == IPPROTO_SCTP ||
           number == IPPROTO_DCCP || number == IPPROTO_UDPLITE;
}

gboolean firewall_protocol_is_icmp(int number)
{
    return number == IPPROTO_ICMP || number == IPPROTO_ICMPV6;
}

/* ---- ports ---- */

static gboolean parse_port(const char *text, guint *port)
{
    guint64 number;
    struct servent entry, *found = NULL;
    char buffer[ENTRY_MAX];
    if (g_ascii_string_to_unsigned(text, 10, 0, 65535, &number, NULL)) {
        *port = (guint)number;
        return TRUE;
    }

    (void)getservbyname_r(text, NULL, &entry, buffer, sizeof buffer, &found);
    if (found)
        *port = ntohs((guint16)found->s_port);
    return found != NULL;
}

GArray *firewall_ports_parse(const char *text)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(FirewallPorts));
    SPLIT_EACH (item, text, ",") {
        char *colon = strchr(item, ':');
        FirewallPorts ports;
        if (colon)
            *colon = '\0';

        if (!parse_port(item, &ports.first) ||
            !parse_port(colon ? colon + 1 : item, &ports.last) || ports.first > ports.last)
            return NULL;
        g_array_append_val(list, ports);
    }
    return list->len ? g_steal_pointer(&list) : NULL;
}

/* ---- ICMP ---- */

typedef struct {
    const char *name;
    int type, code;
} IcmpName;

static const IcmpName icmp_names[] = {
    {"any", FIREWALL_ANY, FIREWALL_ANY},
    {"echo-reply", 0, FIREWALL_ANY},
    {"destination-unreachable", 3, FIREWALL_ANY},
    {"network-unreachable", 3, 0},
    {"host-unreachable", 3, 1},
    {"protocol-unreachable", 3, 2},
    {"port-unreachable", 3, 3},
    {"fragmentation-needed", 3, 4},
    {"source-route-failed", 3, 5},
    {"network-unknown", 3, 6},
    {"host-unknown", 3, 7},
    {"network-prohibited", 3, 9},
    {"host-prohibited", 3, 10},
    {"TOS-network-unreachable", 3, 11},
    {"TOS-host-unreachable", 3, 12},
    {"communication-prohibited", 3, 13},
    {"host-precedence-violation", 3, 14},
    {"precedence-cutoff", 3, 15},
    {"source-quench", 4, FIREWALL_ANY},
    {"redirect", 5, FIREWALL_ANY},
    {"network-redirect", 5, 0},
    {"host-redirect", 5, 1},
    {"TOS-network-redirect", 5, 2},
    {"TOS-host-redirect", 5, 3},
    {"echo-request", 8, FIREWALL_ANY},
    {"router-advertisement", 9, FIREWALL_ANY},
    {"router-solicitation", 10, FIREWALL_ANY},
    {"time-exceeded", 11, FIREWALL_ANY},
    {"ttl-zero-during-transit", 11, 0},
    {"ttl-zero-during-reassembly", 11, 1},
    {"parameter-problem", 12, FIREWALL_ANY},
    {"ip-header-bad", 12, 0},
    {"required-option-missing", 12, 1},
    {"timestamp-request", 13, FIREWALL_ANY},
    {"timestamp-reply", 14, FIREWALL_ANY},
    {"address-mask-request", 17, FIREWALL_ANY},
    {"address-mask-reply", 18, FIREWALL_ANY},
    {NULL},
};

static const IcmpName icmpv6_names[] = {
    {"destination-unreachable", 1, FIREWALL_ANY},
    {"no-route", 1, 0},
    {"communication-prohibited", 1, 1},
    {"beyond-scope", 1, 2},
    {"address-unreachable", 1, 3},
    {"port-unreachable", 1, 4},
    {"failed-policy", 1, 5},
    {"reject-route", 1, 6},
    {"packet-too-big", 2, FIREWALL_ANY},
    {"time-exceeded", 3, FIREWALL_ANY},
    {"ttl-zero-during-transit", 3, 0},
    {"ttl-zero-during-reassembly", 3, 1},
    {"parameter-problem", 4, FIREWALL_ANY},
    {"bad-header", 4, 0},
    {"unknown-header-type", 4, 1},
    {"unknown-option", 4, 2},
    {"echo-request", 128, FIREWALL_ANY},
    {"echo-reply", 129, FIREWALL_ANY},
    {"router-solicitation", 133, FIREWALL_ANY},
    {"router-advertisement", 134, FIREWALL_ANY},
    {"neighbor-solicitation", 135, FIREWALL_ANY},
    {"neighbour-solicitation", 135, FIREWALL_ANY},
    {"neighbor-advertisement", 136, FIREWALL_ANY},
    {"neighbour-advertisement", 136, FIREWALL_ANY},
    {"redirect", 137, FIREWALL_ANY},
    {NULL},
};

gboolean firewall_icmp_parse(int protocol, const char *text, int *type, int *code)
{
    const IcmpName *row = protocol == IPPROTO_ICMP ? icmp_names : icmpv6_names;
    guint64 number = 0;
    while (row->name && g_ascii_strcasecmp(row->name, text) != 0)
        row++;
    if (!row->name && !g_ascii_string_to_unsigned(text, 10, 0, 255, &number, NULL))
        return FALSE;

    *type = row->name ? row->type : (int)number;
    *code = row->name ? row->code : FIREWALL_ANY;
    return TRUE;
}

/* ---- macros ---- */

const FirewallMacro firewall_macros[] = {
    {"Amanda", "Amanda backups", "udp/10080 tcp/10080"},
    {"Auth", "ident", "tcp/113"},
    {"BGP", "Border Gateway Protocol", "tcp/179"},
    {"BitTorrent", "BitTorrent up to 3.1", "tcp/6881:6889 udp/6881"},
    {"BitTorrent32", "BitTorrent from 3.2 on", "tcp/6881:6999 udp/6881"},
    {"Ceph", "Ceph's monitors, OSDs and metadata servers", "tcp/6789,3300,6800:7300"},
    {"Citrix", "Citrix ICA", "tcp/1494,2598 udp/1604"},
    {"CVS", "CVS's pserver", "tcp/2401"},
    {"DAAP", "music sharing by DAAP", "tcp/3689 udp/3689"},
    {"DCC", "Distributed Checksum Clearinghouse", "tcp/6277"},
    {"DHCPfwd", "DHCP through a relay", "udp/67:68/67:68"},
    {"DHCPv6", "DHCP for IPv6", "udp/546:547/546:547"},
    {"Distcc", "distributed compiling", "tcp/3632"},
    {"DNS", "name service", "udp/53 tcp/53"},
    {"Finger", "finger", "tcp/79"},
    {"FTP", "FTP's control connection", "tcp/21"},
    {"Git", "Git's own protocol", "tcp/9418"},
    {"GNUnet", "GNUnet", "tcp/2086,1080 udp/2086,1080"},
    {"GRE", "GRE tunnels", "47"},
    {"HKP", "OpenPGP key servers", "tcp/11371"},
    {"HTTP", "the web without TLS", "tcp/80"},
    {"HTTPS", "the web with TLS", "tcp/443"},
    {"ICPV2", "Internet Cache Protocol", "udp/3130"},
    {"ICQ", "ICQ and AIM", "tcp/5190"},
    {"IMAP", "mailboxes by IMAP", "tcp/143"},
    {"IMAPS", "IMAP with TLS", "tcp/993"},
    {"IPIP", "IP in IP, protocol 94", "94"},
    {"IPsec", "IPsec with ESP", "udp/500/500 50"},
    {"IPsecah", "IPsec with AH", "udp/500/500 51"},
    {"IPsecnat", "IPsec through NAT", "udp/500,4500 50"},
    {"IRC", "Internet Relay Chat", "tcp/6667"},
    {"Jetdirect", "raw printing", "tcp/9100"},
    {"L2TP", "L2TP tunnels", "udp/1701"},
    {"LDAP", "directories", "tcp/389"},
    {"LDAPS", "LDAP with TLS", "tcp/636"},
    {"Mail", "SMTP, SMTPS and submission", "tcp/25,465,587"},
    {"MDNS", "multicast DNS", "udp/5353"},
    {"MSNP", "MSN Messenger", "tcp/1863"},
    {"MSSQL", "Microsoft SQL Server", "tcp/1433"},
    {"Munin", "Munin's nodes", "tcp/4949"},
    {"MySQL", "MySQL and MariaDB", "tcp/3306"},
    {"NeighborDiscovery", "IPv6 neighbor and router discovery",
     "icmpv6/133 icmpv6/134 icmpv6/135 icmpv6/136"},
    {"NNTP", "Usenet", "tcp/119"},
    {"NNTPS", "Usenet with TLS", "tcp/563"},
    {"NTP", "time service", "udp/123"},
    {"OpenVPN", "OpenVPN", "udp/1194"},
    {"OSPF", "OSPF routing", "89"},
    {"PCA", "pcAnywhere", "udp/5632 tcp/5631"},
    {"Ping", "echo requests", "icmp/echo-request icmpv6/echo-request"},
    {"PMG", "Proxmox Mail Gateway's web interface", "tcp/8006"},
    {"POP3", "mailboxes by POP3", "tcp/110"},
    {"POP3S", "POP3 with TLS", "tcp/995"},
    {"PostgreSQL", "PostgreSQL", "tcp/5432"},
    {"PPtP", "PPTP tunnels", "47 tcp/1723"},
    {"Printer", "printing by LPD", "tcp/515"},
    {"Razor", "Razor's spam catalogue", "tcp/2703"},
    {"Rdate", "time by rdate", "tcp/37"},
    {"RDP", "Windows Remote Desktop", "tcp/3389"},
    {"RIP", "RIP routing", "udp/520"},
    {"RNDC", "control of BIND", "tcp/953"},
    {"Rsync", "rsync's daemon", "tcp/873"},
    {"SANE", "scanners", "tcp/6566"},
    {"SixXS", "SixXS tunnels", "tcp/3874 udp/3740,5072,8374 41"},
    {"SMB", "Windows file sharing", "udp/135,445,137:139 udp/1024:65535/137 tcp/135,139,445"},
    {"SMBswat", "Samba's web administration", "tcp/901"},
    {"SMTP", "mail between servers", "tcp/25"},
    {"SMTPS", "SMTP with TLS", "tcp/465"},
    {"SNMP", "SNMP and its traps", "udp/161:162 tcp/161"},
    {"SPAMD", "SpamAssassin's daemon", "tcp/783"},
    {"SPICEproxy", "Proxmox VE's proxy for SPICE", "tcp/3128"},
    {"Squid", "the Squid proxy", "tcp/3128"},
    {"SSH", "Secure Shell", "tcp/22"},
    {"Submission", "mail from clients", "tcp/587"},
    {"SVN", "Subversion's svnserve", "tcp/3690"},
    {"Syslog", "remote logging", "udp/514 tcp/514"},
    {"Telnet", "telnet", "tcp/23"},
    {"Telnets", "telnet with TLS", "tcp/992"},
    {"TFTP", "TFTP's requests", "udp/69"},
    {"Time", "time by RFC 868", "tcp/37"},
    {"Trcrt", "traceroute, up to 30 hops",
     "udp/33434:33524 icmp/echo-request icmpv6/echo-request"},
    {"VNC", "VNC's displays 0 to 99", "tcp/5900:5999"},
    {"VNCL", "VNC viewers that listen", "tcp/5500"},
    {"Web", "HTTP and HTTPS", "tcp/80,443"},
    {"Webcache", "web proxies", "tcp/8080"},
    {"Webmin", "Webmin", "tcp/10000"},
    {"Whois", "whois", "tcp/43"},
    {NULL},
};

const FirewallMacro *firewall_macro_find(const char *name)
{
    for (const FirewallMacro *macro = firewall_macros; macro->name; macro++)
        if (g_ascii_strcasecmp(macro->name, name) == 0)
            return macro;
    return NULL;
}
