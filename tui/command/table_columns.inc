/* Included by table.c: the columns of inventory objects, and of tables that commands build. The
 * others are declared in their method's row (backend/wire/result.h). */

static const CommandColumn node_columns[] = {{"id", "NODE"},
                                             {"cpu", "CPU%", AS_PERCENT},
                                             {"cpus", "CPUS"},
                                             {"mem_used", "MEM", AS_BYTES},
                                             {"mem_total", "TOTAL", AS_BYTES},
                                             {"boot", "UP", AS_SINCE},
                                             {"kernel", "KERNEL"},
                                             {"libvirt", "LIBVIRT"},
                                             {"lxc", "LXC"},
                                             {"agent", "AGENT"},
                                             {NULL}};

static const CommandColumn guest_columns[] = {{"id", "ID"},
                                              {"name", "NAME"},
                                              {"node", "NODE"},
                                              {"state", "STATE"},
                                              {"cpu", "CPU%", AS_PERCENT},
                                              {"vcpus", "VCPU"},
                                              {"mem_used", "MEM", AS_BYTES},
                                              {"mem_max", "LIMIT", AS_BYTES},
                                              {"started", "UP", AS_SINCE},
                                              {"addresses", "ADDRESS"},
                                              {"tags", "TAGS"},
                                              {"ha", "HA"},
                                              {"site_state", "SITE"},
                                              {"waiting", "WAIT"},
                                              {NULL}};

static const CommandColumn top_columns[] = {{"id", "ID"},
                                            {"name", "NAME"},
                                            {"node", "NODE"},
                                            {"waiting", "WAIT"},
                                            {"cpu", "CPU%", AS_PERCENT},
                                            {"cpu_wait", "CPU-WAIT%", AS_PERCENT},
                                            {"cpu_throttled", "LIMITED%", AS_PERCENT},
                                            {"disk_wait", "DISK-WAIT%", AS_PERCENT},
                                            {"disk_latency", "DISK-MS"},
                                            {"memory_wait", "MEM-WAIT%", AS_PERCENT},
                                            {NULL}};

static const CommandColumn task_columns[] = {{"id", "TASK"},
                                             {"method", "WHAT", AS_TITLE},
                                             {"object", "OBJECT"},
                                             {"owner", "OWNER"},
                                             {"state", "STATE"},
                                             {"progress", "%", AS_PERCENT},
                                             {"created", "CREATED", AS_WHEN},
                                             {"error", "ERROR"},
                                             {NULL}};

static const CommandColumn stored_columns[] = {
    {"volume", "IMAGE"}, {"option", "USE WITH", AS_USE}, {NULL}};
static const CommandColumn storage_columns[] = {
    {"id", "STORAGE"},  {"node", "NODE"},           {"type", "TYPE"},
    {"state", "STATE"}, {"used", "USED", AS_BYTES}, {"total", "SIZE", AS_BYTES},
    {"path", "PATH"},   {"reason", "REASON"},       {NULL}};

static const CommandColumn link_columns[] = {{"id", "LINK"},
                                             {"node", "NODE"},
                                             {"type", "TYPE"},
                                             {"state", "STATE"},
                                             {"master", "MASTER"},
                                             {"mac", "MAC"},
                                             {"net_in", "IN/S", AS_RATE},
                                             {"net_out", "OUT/S", AS_RATE},
                                             {"addresses", "ADDRESSES"},
                                             {NULL}};

static const CommandColumn event_columns[] = {{"time", "TIME", AS_WHEN},
                                              {"node", "NODE"},
                                              {"severity", "SEVERITY"},
                                              {"object", "OBJECT"},
                                              {"who", "WHO"},
                                              {"text", "TEXT"},
                                              {NULL}};

static const CommandColumn alarm_columns[] = {
    {"since", "SINCE", AS_WHEN}, {"node", "NODE"}, {"severity", "SEVERITY"},
    {"object", "OBJECT"},        {"text", "TEXT"}, {NULL}};

static const CommandColumn firewall_columns[] = {{"node", "NODE"},
                                                 {"enabled", "FILTERED", AS_YES},
                                                 {"guests", "FILTERED GUESTS"},
                                                 {"local_network", "LOCAL NETWORK"},
                                                 {"tracking", "TRACKED BY"},
                                                 {"undone_in", "ON TRIAL FOR", AS_SECONDS},
                                                 {"problems", "PROBLEMS"},
                                                 {NULL}};

static const CommandColumn api_columns[] = {{"node", "NODE"},
                                            {"on", "ON", AS_YES},
                                            {"url", "ADDRESS"},
                                            {"fingerprint", "FINGERPRINT"},
                                            {NULL}};

static const CommandColumn whoami_columns[] = {{"node", "NODE"},
                                               {"user", "USER"},
                                               {"role", "ROLE"},
                                               {"agent", "AGENT"},
                                               {"protocol", "PROTOCOL"},
                                               {"pool_role", "ON A POOL"},
                                               {NULL}};
