#include "backend/disk/smart.h"

#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <string.h>

/* The output of smartctl. */
/* clang-format off */
#define SMARTCTL(X)                                                                            \
    X(JSON, smartctl) X(JSON, smart_status) X(JSON, smart_support) X(JSON, endurance_used)     \
    X(JSON, temperature) X(JSON, power_on_time) X(JSON, ata_device_statistics)                 \
    X(JSON, ata_smart_attributes) X(JSON, nvme_smart_health_information_log)                   \
    X(JSON, scsi_error_counter_log) X(JSON, scsi_grown_defect_list)                            \
    X(INTEGER, scsi_percentage_used_endurance_indicator)
WIRE_STRUCT(Smartctl, smartctl_of, SMARTCTL)
#define ATA_ATTRIBUTE(X)                                                                       \
    X(INTEGER, id) X(TEXT, name) X(INTEGER, value) X(JSON, worst) X(JSON, thresh)              \
    X(TEXT, when_failed) X(JSON, flags) X(JSON, raw)
/* clang-format on */
WIRE_STRUCT(AtaAttribute, ata_attribute, ATA_ATTRIBUTE)
#define ATA_FLAGS(X) X(BOOLEAN, prefailure) X(TEXT, string)
WIRE_STRUCT(AtaFlags, ata_flags, ATA_FLAGS)
#define NVME_LOG(X)                                                                            \
    X(INTEGER, critical_warning) X(INTEGER, percentage_used) X(INTEGER, media_errors)
WIRE_STRUCT(NvmeLog, nvme_log, NVME_LOG)
#define SMART_SUPPORT(X) X(BOOLEAN, available) X(BOOLEAN, enabled)
WIRE_STRUCT(SmartSupport, smart_support, SMART_SUPPORT)
#define SMART_STATUS(X) X(BOOLEAN, passed) X(JSON, scsi)
WIRE_STRUCT(SmartStatus, smart_status, SMART_STATUS)

enum { READ_SECONDS = 10, NVME_TOO_HOT = 1 << 1 };

typedef enum { GOOD, WARNING, FAILING } Health;

typedef struct {
    json_t *reading, *attributes;
    Health health;
    GString *findings;
} Verdict;

G_GNUC_PRINTF(3, 4)
static void add_finding(Verdict *verdict, Health health, const char *format, ...)
{
    g_autofree char *finding = TEXT_FROM_ARGUMENTS(format);
    text_append_item(verdict->findings, ", ", "%s", finding);
    verdict->health = MAX(verdict->health, health);
}

/* Sets key in the SMART reading, unless it is already set or value is negative. */
static void set_if_unset(const Verdict *verdict, const char *key, gint64 value)
{
    if (value >= 0 && !json_object_get(verdict->reading, key))
        wire_set_integer(verdict->reading, key, value);
}

static void add_smart_counter(const Verdict *verdict, const char *name, const json_t *count)
{
    if (json_is_integer(count))
        json_array_append_new(
            verdict->attributes,
            json_pack("{s:o,s:o}", "name", wire_json_string_new(name), "raw",
                      json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(count))));
}

/* ---- ATA ---- */

/* Vendors use one attribute ID with different meanings, so the name from smartctl's database
 * must match too. */
static const struct {
    int id;
    const char *name;
    gint64 limit;          /* SMART raw value threshold; 0: the attribute is remaining life */
    const char *adjective; /* word after the count in a message, e.g. "replaced" */
} known_attributes[] = {
    {5, "Reallocated_Sector_Ct", SMART_REPLACED_WARNING, "replaced"},
    {5, "Later_Bad_Block", SMART_REPLACED_WARNING, "replaced"},
    {5, "New_Bad_Blk_Cnt", SMART_REPLACED_WARNING, "replaced"},
    {5, "Reallocate_NAND_Blk_Cnt", SMART_REPLACED_WARNING, "replaced"},
    {5, "Reallocated_Block_Count", SMART_REPLACED_WARNING, "replaced"},
    {5, "Retired_Block_Count", SMART_REPLACED_WARNING, "replaced"},
    {5, "Retried_Blk_Ct", SMART_REPLACED_WARNING, "replaced"},
    {5, "Runtime_Bad_Block", SMART_REPLACED_WARNING, "replaced"},
    {197, "Current_Pending_Sector", 1, "unreadable"},
    {198, "Offline_Uncorrectable", 1, "uncorrectable"},
    {169, "Remaining_Lifetime_Perc"},
    {177, "Wear_Leveling_Count"},
    {202, "Percent_Lifetime_Remain"},
    {202, "Percent_Lifetime_Used"},
    {231, "SSD_Life_Left"},
    {233, "Media_Wearout_Indicator"},
    {245, "Percent_Life_Remaining"},
};

/* Returns whether the normalized value is the remaining life. smartctl gives attributes 177 and
 * 233 their usual names even on an unknown disk; value 0 then means a plain counter. In
 * attribute 231, one vendor stores both remaining and used life, in either order. */
static gboolean is_remaining_life_attribute(int id, gint64 value, gint64 raw)
{
    if (id == 177 || id == 233)
        return value > 0 && value <= 100;
    return value >= 0 && value <= 100 &&
           !(id == 231 && raw > 0 && value + MIN(raw, 101) == 100);
}

static void check_smart_attribute(Verdict *verdict, AtaAttribute attribute)
{
    const AtaFlags flags = ata_flags(attribute.flags);
    /* Some vendors store other counters in the upper bytes; the string form separates them. */
    const char *raw = wire_get_string(attribute.raw, "string", "");
    gint64 count = g_ascii_strtoll(raw, NULL, 10), value = WIRE_OR(attribute, value, -1);

    if (g_str_equal(attribute.when_failed, "now"))
        add_finding(verdict, flags.prefailure ? FAILING : WARNING, "%s is past its threshold",
                    attribute.name);

    for (size_t i = 0; i < G_N_ELEMENTS(known_attributes); i++) {
        if (known_attributes[i].id != attribute.id ||
            !g_str_equal(known_attributes[i].name, attribute.name))
            continue;
        if (!known_attributes[i].limit &&
            is_remaining_life_attribute(known_attributes[i].id, value, count))
            set_if_unset(verdict, "wear", 100 - value);
        else if (known_attributes[i].limit && count >= known_attributes[i].limit)
            add_finding(verdict, WARNING, "%" G_GINT64_FORMAT " %s sector%s", count,
                        known_attributes[i].adjective, count == 1 ? "" : "s");
    }

    json_t *row =
        json_pack("{s:o*,s:s,s:o*,s:O*,s:O*,s:s}", "id",
                  attribute.given.id ? json_integer(attribute.id) : NULL, "name",
                  attribute.name, "value", attribute.given.value ? json_integer(value) : NULL,
                  "worst", attribute.worst, "threshold", attribute.thresh, "raw", raw);
    g_autofree char *letters = g_strdup(flags.string);
    wire_set_nonempty_string(row, "flags", g_strstrip(letters));
    wire_set_nonempty_string(row, "failed", attribute.when_failed);
    json_array_append_new(verdict->attributes, row);
}

static void assess_ata_smart(Verdict *verdict, Smartctl answer)
{
    JSON_EACH (page, json_object_get(answer.ata_device_statistics, "pages"))
        set_if_unset(verdict, "wear",
                     wire_get_integer(wire_array_find(json_object_get(page, "table"), "name",
                                                      "Percentage Used Endurance Indicator"),
                                      "value", -1));
    WIRE_EACH (ata_attribute, attribute, json_object_get(answer.ata_smart_attributes, "table"))
        check_smart_attribute(verdict, attribute);
}

/* ---- NVMe and SCSI ---- */

static void check_uncorrected_errors(Verdict *verdict, gint64 count, const char *kind)
{
    if (count > 0)
        add_finding(verdict, WARNING, "%" G_GINT64_FORMAT " uncorrected %s error%s", count,
                    kind, count == 1 ? "" : "s");
}

/* The bits of "Critical Warning" in NVMe's SMART / Health Information log. */
static void check_nvme(Verdict *verdict, NvmeLog log)
{
    static const char *const bits[] = {
        "its spare blocks are running out", "its temperature is out of range",
        "its reliability is degraded",      "it has become read-only",
        "its power-loss protection failed", "its persistent memory is unreliable"};

    guint64 warnings = (guint64)log.critical_warning;
    for (size_t i = 0; i < G_N_ELEMENTS(bits); i++)
        if (warnings & (1u << i))
            add_finding(verdict, 1u << i == NVME_TOO_HOT ? WARNING : FAILING, "%s", bits[i]);

    set_if_unset(verdict, "wear", WIRE_OR(log, percentage_used, -1));
    JSON_MEMBERS (name, count, log.json)
        add_smart_counter(verdict, name, count);
}

static void check_scsi_health_counters(Verdict *verdict, Smartctl answer)
{
    set_if_unset(verdict, "wear",
                 WIRE_OR(answer, scsi_percentage_used_endurance_indicator, -1));
    add_smart_counter(verdict, "grown_defects", answer.scsi_grown_defect_list);
    JSON_MEMBERS (operation, counters, answer.scsi_error_counter_log)
        check_uncorrected_errors(
            verdict, wire_get_integer(counters, "total_uncorrected_errors", 0), operation);
    if (json_integer_value(answer.scsi_grown_defect_list) >= SMART_REPLACED_WARNING)
        add_finding(verdict, WARNING, "%" JSON_INTEGER_FORMAT " replaced sectors",
                    json_integer_value(answer.scsi_grown_defect_list));
}

/* ---- all disk types ---- */

json_t *disk_smart_make_unknown_health(const char *reason)
{
    return json_pack("{s:s,s:o}", "health", "unknown", "finding", wire_json_string_new(reason));
}

static json_t *explain_missing_smart_data(Smartctl answer)
{
    const SmartSupport support = smart_support(answer.smart_support);
    const char *error_text = NULL;
    JSON_EACH (message, json_object_get(answer.smartctl, "messages")) {
        const char *text = wire_get_string(message, "string", "");
        if (strstr(text, "Device is in "))
            return json_pack("{s:s,s:b}", "health", "unknown", "asleep", TRUE);
        if (!error_text && !strstr(text, "Unable to detect device type"))
            error_text = text;
    }

    if (!answer.json)
        return disk_smart_make_unknown_health("smartctl printed no valid JSON");
    if (support.available && !WIRE_OR(support, enabled, TRUE))
        return disk_smart_make_unknown_health(
            "SMART is switched off: 'smartctl --smart=on' switches it on");
    return disk_smart_make_unknown_health(error_text ? error_text : "the disk has no SMART");
}

json_t *disk_smart_parse(const char *text)
{
    static const char *const verdicts[] = {"good", "warning", "failing"};
    g_autoptr(json_t) answer = json_loads(text, 0, NULL);
    const Smartctl report = smartctl_of(answer);
    const SmartStatus status = smart_status(report.smart_status);
    g_autoptr(json_t) reading = json_object(), attributes = json_array();
    g_autoptr(GString) findings = g_string_new(NULL);
    Verdict verdict = {reading, attributes, GOOD, findings};

    set_if_unset(&verdict, "wear",
                 wire_get_integer(report.endurance_used, "current_percent", -1));
    const NvmeLog nvme = nvme_log(report.nvme_smart_health_information_log);
    check_nvme(&verdict, nvme);
    /* Report the overall failure only if there is no other finding: smartctl fails an NVMe disk
     * for any critical warning, and those were evaluated above. */
    if (!WIRE_OR(status, passed, TRUE) && !findings->len)
        add_finding(
            &verdict, FAILING, "%s",
            wire_get_string(status.scsi, "ie_string", "it reports that it is about to fail"));
    assess_ata_smart(&verdict, report);
    check_scsi_health_counters(&verdict, report);
    check_uncorrected_errors(&verdict, WIRE_OR(nvme, media_errors, -1), "media");

    /* Some USB bridges pass on the attributes, but not the overall health status. */
    if (!status.given.passed && json_array_size(attributes) == 0)
        return explain_missing_smart_data(report);

    gint64 wear = smart_reading(reading).wear;
    if (wear >= SMART_WEAR_WARNING)
        add_finding(&verdict, WARNING, "%" G_GINT64_FORMAT "%% of its rated life is used",
                    wear);

    gint64 temperature = wire_get_integer(report.temperature, "current", -1);
    if (temperature > 0)
        set_if_unset(&verdict, "temperature", temperature);
    set_if_unset(&verdict, "hours", wire_get_integer(report.power_on_time, "hours", -1));

    wire_set_nonempty_string(reading, "health", verdicts[verdict.health]);
    wire_set_nonempty_string(reading, "finding", findings->str);
    json_object_set(reading, "attributes", attributes);
    return g_steal_pointer(&reading);
}

static json_t *run_smartctl(const char *path, const char *type)
{
    const char *argv[] = {"smartctl",
                          "--json=c",
                          "--nocheck=standby",
                          "--info",
                          "--health",
                          "--attributes",
                          "--log=devstat",
                          "--log=error",
                          type,
                          path,
                          NULL};
    g_autoptr(GError) failure = NULL;
    g_autofree char *output = NULL;
    /* Ignore the exit status: it is a bitmask of findings that the JSON output also has. */
    return program_run_ignore_status(argv, READ_SECONDS, &output, &failure)
               ? disk_smart_parse(output)
               : disk_smart_make_unknown_health(failure->message);
}

json_t *disk_smart_read(const char *name)
{
    g_autofree char *path = g_strconcat("/dev/", name, NULL);
    g_autoptr(json_t) reading = run_smartctl(path, "--device=auto");
    /* Retry with SAT (SCSI/ATA Translation), which nearly all USB bridges unknown to smartctl
     * support. */
    if (strstr(smart_reading(reading).finding, "Unknown USB bridge"))
        return run_smartctl(path, "--device=sat");
    return g_steal_pointer(&reading);
}

json_t *disk_smart_merge(const json_t *before, const json_t *fresh)
{
    const SmartReading old = smart_reading(before), reading = smart_reading(fresh);
    const char *previous = WIRE_OR(old, health, "unknown");
    gboolean asleep = reading.asleep;
    gboolean silent = g_str_equal(reading.health, "unknown");
    gboolean unhealthy = text_is_any(previous, "failing", "warning");

    json_t *now = json_deep_copy(before && (asleep || (silent && unhealthy)) ? before : fresh);
    wire_set_boolean(now, "asleep", asleep);
    return now;
}
