#include "backend/wire/values/volume_name.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>

#define NUMBER "([1-9][0-9]{0,8})"
/* Files that scripts download next to a disk to create it; they are not disks themselves. */
#define NO_DISK                                                                                \
    "\\.(iso|ova|ovf|vmdk|vdi|vhdx?|vma|tar|tgz|txz|tzst|tbz2?|gz|xz|zstd?|bz2|lzo|zip)$"

enum { STORAGES_NAMED = 12 };

/* Compiles the pattern into *slot at the first call: lists ask about each of their volumes. */
static const GRegex *compile_once(GRegex **slot, const char *pattern)
{
    if (g_once_init_enter(slot))
        g_once_init_leave(slot, g_regex_new(pattern, G_REGEX_RAW, 0, NULL));
    return *slot;
}

static int regex_capture_number(GRegex **slot, const char *pattern, const char *text)
{
    const GRegex *regex = compile_once(slot, pattern);
    g_autoptr(GMatchInfo) match = NULL;
    int start;
    return g_regex_match(regex, text, 0, &match) &&
                   g_match_info_fetch_pos(match, 1, &start, NULL)
               ? (int)g_ascii_strtoll(text + start, NULL, 10)
               : 0;
}

static const char *volume_basename(const char *volume)
{
    const char *slash = strrchr(volume, '/'), *before = slash ? slash : strchr(volume, ':');
    return before ? before + 1 : volume;
}

int volume_name_get_vmid_from_dir(const char *volume)
{
    static GRegex *in_folder;
    return volume && strstr(volume, "images/")
               ? regex_capture_number(&in_folder, "(?:^|^[^/]*:|^/.*/)images/" NUMBER "/[^/]+$",
                                      volume)
               : 0;
}

int volume_name_owner_vmid(const char *volume, GuestKind *kind)
{
    static GRegex *no_disk, *numbered;
    const char *name = volume ? volume_basename(volume) : "";
    int number = volume_name_get_vmid_from_dir(volume);
    if (number && g_regex_match(compile_once(&no_disk, "(?i)" NO_DISK), name, 0, NULL))
        number = 0;

    if (kind)
        *kind = !number && g_str_has_prefix(name, "ct-") ? GUEST_KIND_CT : GUEST_KIND_VM;
    return number ? number : regex_capture_number(&numbered, "^(?:vm|ct)-" NUMBER "-", name);
}

/* ---- alternative names ---- */

/* Returns the last component of volume in Gantry's naming scheme. The caller frees it. */
static char *normalize_volume_basename(const char *volume)
{
    static const struct {
        const char *theirs, *ours;
    } stems[] = {{"base-", "vm-"}, {"subvol-", "ct-"}, {"basevol-", "ct-"}};

    const char *name = volume_basename(volume);
    size_t end = strlen(name) - (g_str_has_suffix(name, ".subvol") ? strlen(".subvol") : 0);
    for (size_t i = 0; i < G_N_ELEMENTS(stems); i++) {
        size_t length = strlen(stems[i].theirs);
        if (g_str_has_prefix(name, stems[i].theirs) && g_ascii_isdigit(name[length]))
            return g_strdup_printf("%s%.*s", stems[i].ours, (int)(end - length), name + length);
    }
    return g_strdup(name);
}

static gboolean is_image_name_with_stem(const char *name, const char *stem)
{
    const char *ending = g_str_has_prefix(name, stem) ? name + strlen(stem) : "";
    return text_is_any(ending, ".qcow2", ".raw");
}

static gboolean is_in_guest_disk_directory(const char *name)
{
    return g_regex_match_simple("^(images/([0-9]+/)?|rootdir/)?[^/]+$", name, G_REGEX_RAW, 0);
}

static gboolean name_matches_volume(const char *given, const char *volume)
{
    if (g_str_equal(given, volume))
        return TRUE;

    int wanted = volume_name_get_vmid_from_dir(given),
        folder = volume_name_get_vmid_from_dir(volume);
    /* The given name images/101/a.qcow2 also refers to the volume 101/a.qcow2, whose directory
     * 101/ is directly below the storage's root. */
    if (wanted && g_str_has_prefix(given, "images/") &&
        g_str_equal(given + strlen("images/"), volume))
        return TRUE;

    /* Proxmox's base-101-disk-0 matches the volume vm-101-disk-0, but not the other way
     * round. */
    g_autofree char *native = normalize_volume_basename(given);
    g_autofree char *real = g_str_equal(native, volume_basename(given))
                                ? g_strdup(volume_basename(volume))
                                : normalize_volume_basename(volume);
    /* Ignore the extension .raw: on btrfs a volume is a directory without one, where Proxmox VE
     * has a file. */
    const gboolean same_name =
        g_str_equal(native, real) || is_image_name_with_stem(real, native) ||
        (is_image_name_with_stem(native, real) && g_str_has_suffix(native, ".raw"));
    if (!same_name)
        return FALSE;
    if (!is_in_guest_disk_directory(given) || !is_in_guest_disk_directory(volume))
        return FALSE;

    int owner = volume_name_owner_vmid(native, NULL);
    if (folder)
        return folder == (wanted ? wanted : owner);
    return owner && (!wanted || wanted == owner);
}

gboolean volume_name_matches(const char *given, const char *volume)
{
    size_t storage = strcspn(given, ":/");
    if (*given == '/' || *volume == '/')
        return g_str_equal(given, volume);
    if (given[storage] != ':')
        return name_matches_volume(given, volume);
    return strncmp(given, volume, storage + 1) == 0 &&
           name_matches_volume(given + storage + 1, volume + storage + 1);
}

const char *volume_name_find_unique_match(const char *given, const GPtrArray *names,
                                          gboolean exact, GError **error)
{
    const char *found = NULL, *other = NULL;
    PTR_EACH (const char, name, names) {
        if (exact && g_str_equal(name, given))
            return name;
        if (name_matches_volume(given, name))
            *(found ? &other : &found) = name;
    }

    if (other)
        return wire_fail_field_null(error, WIRE_ERROR_AMBIGUOUS, "volume",
                                    "the name fits both %s and %s: give one of these", found,
                                    other);
    return found ? found : given;
}

/* ---- storages ---- */

char *volume_name_suggest_storages(const char *storage, const GPtrArray *existing)
{
    GString *text = g_string_new(existing->len ? "it has " : "it has none");
    for (guint i = 0; i < MIN(existing->len, STORAGES_NAMED); i++)
        g_string_append_printf(text, "%s%s", i ? ", " : "", (const char *)existing->pdata[i]);
    if (existing->len > STORAGES_NAMED)
        g_string_append_printf(text, " and %u more", existing->len - STORAGES_NAMED);

    if (text_is_any(storage, "local-lvm", "local-zfs", "local-btrfs"))
        g_string_append_printf(text,
                               "; 'pvesm add dir %s --path /srv/%s --content images,rootdir' "
                               "makes one of that name",
                               storage, storage);
    return g_string_free(text, FALSE);
}
