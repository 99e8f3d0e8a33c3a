#include "tui/app/form/setting_groups.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "tui/model/match.h"
#include "tui/model/parameter.h"

const SettingGroup setting_groups[] = {
    {"CPU", "sockets cores vcpus cpu millicpus cpulimit cpuunits numa affinity", "no limit",
     "processors pinning"},
    {"Memory", "memory balloon balloon_min swap hugepages hostnodes", "no limit",
     "ram ballooning"},
    {"Firmware", "bios secureboot tpm", "BIOS", "uefi efi ovmf"},
    {"Machine", "ostype machine machine_type hotplug scsi_controller iothread agent serial rng",
     "not set"},
    {"Display", "vga clipboard", "none", "graphic"},
    {"Boot order", "boot", "not set"},
    {"Features", "nesting fuse keyctl timezone", "none", "docker"},
    {"DNS", "nameserver searchdomain", "not set"},
    {"Login", "user password sshkeys shell upgrade userdata seed", "as set inside the guest",
     "cloud-init cloudinit"},
    {"Application", "entrypoint command run_as workdir stop_signal restart share_data",
     "as in the image", .of_application = true},
    {"Variables", "env env_file unset_env", "the image's", "environment",
     .of_application = true},
    {"Check", "check", "none"},
    {.title = NULL},
};

static const WireParameter *list_settings(void)
{
    return wire_method_find("guest.configure")->parameters;
}

static bool applies_to_type(const WireParameter *row, const char *type)
{
    g_autoptr(json_t) facts = json_pack("{s:s}", "type", type);
    return wire_parameter_condition_holds(row, facts);
}

bool setting_fields_apply(const char *fields, const char *type)
{
    for (const WireParameter *row = list_settings(); row->name; row++)
        if (parameter_name_in_list(row->name, fields) && applies_to_type(row, type))
            return true;
    return false;
}

static const SettingGroup *find_group_of_field(const char *name)
{
    for (const SettingGroup *group = setting_groups; group->title; group++)
        if (parameter_name_in_list(name, group->fields))
            return group;
    return NULL;
}

static const SettingGroup *search_labels(const char *words, const char *type)
{
    for (const WireParameter *row = list_settings(); row->name; row++) {
        const SettingGroup *group = find_group_of_field(row->name);
        const char *texts[] = {row->name, row->label};
        if (group && applies_to_type(row, type) &&
            match_words_in_texts(words, texts, G_N_ELEMENTS(texts)) >= MATCH_BEGINS)
            return group;
    }
    return NULL;
}

static const SettingGroup *search_titles(const char *words, const char *type)
{
    for (const SettingGroup *group = setting_groups; group->title; group++) {
        const char *texts[] = {group->title, group->synonyms};
        if (setting_fields_apply(group->fields, type) &&
            match_words_in_texts(words, texts, G_N_ELEMENTS(texts)) >= MATCH_BEGINS)
            return group;
    }
    return NULL;
}

static const SettingGroup *search_phrase(const char *words, const char *type)
{
    const SettingGroup *group = search_labels(words, type);
    return group ? group : search_titles(words, type);
}

const SettingGroup *setting_groups_search(const char *words, const char *type)
{
    enum { SHORTEST_WORD = 3 };
    const SettingGroup *group = search_phrase(words, type);

    SPLIT_EACH (word, words, " ")
        if (!group && strlen(word) >= SHORTEST_WORD && !text_is_any(word, "set", "its"))
            group = search_phrase(word, type);
    return group;
}

char *setting_groups_list_fields(const json_t *params)
{
    GString *fields = g_string_new(NULL);
    JSON_MEMBERS (name, value, params) {
        const SettingGroup *group = find_group_of_field(name);
        text_append_item(fields, " ", "%s", group ? group->fields : name);
    }
    return g_string_free(fields, FALSE);
}
