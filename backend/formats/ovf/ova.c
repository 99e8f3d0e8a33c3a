#include "backend/formats/ovf/ova.h"

#include "backend/base/bytes.h"
#include "backend/base/each.h"
#include "backend/base/error.h"

#include <archive.h>
#include <archive_entry.h>
#include <locale.h>
#include <string.h>

/* Field offsets and lengths in a tar member header. */
enum {
    NAME_SIZE = 100,
    MODE_AT = 100,
    OWNER_AT = 108,
    GROUP_AT = 116,
    SIZE_AT = 124,
    TIME_AT = 136,
    SUM_AT = 148,
    TYPE_AT = 156,
    MAGIC_AT = 257,
    SHORT_NUMBER = 8,
    LONG_NUMBER = 12,
};
enum {
    EXTENSION_MAX = 64 << 10,
    HEADERS_MAX = EXTENSION_MAX + OVA_BLOCK, /* before a member's own header */
    ENTRIES_MAX = 4 * OVA_MEMBERS_MAX,       /* including directories */
    BINARY_NUMBER = 0x80,
};

typedef struct {
    char *name;
    guint64 begin, size;
} Member;

typedef struct {
    ImportOrigin base;
    ImportFile *archive;
    GArray *members;
} Ova;

/* ---- tar headers ---- */

static guint tar_header_checksum(const guint8 *head)
{
    guint sum = 0;
    for (size_t i = 0; i < OVA_BLOCK; i++)
        sum += i >= SUM_AT && i < TYPE_AT ? ' ' : head[i];
    return sum;
}

gboolean ova_is_tar(const guint8 *head, size_t length)
{
    if (length < OVA_BLOCK)
        return FALSE;
    g_autofree char *digits = g_strndup((const char *)head + SUM_AT, SHORT_NUMBER);
    const guint sum = tar_header_checksum(head);
    return g_ascii_string_to_unsigned(g_strstrip(digits), 8, sum, sum, NULL, NULL);
}

/* Sizes from 8 GiB up are encoded in binary, as VMware and GNU tar do. */
void ova_write_tar_header(guint8 head[OVA_BLOCK], const char *name, guint64 size, gint64 time)
{
    char *text = memset(head, 0, OVA_BLOCK);
    (void)g_strlcpy(text, name, NAME_SIZE);
    (void)g_strlcpy(text + MODE_AT, "0000644", SHORT_NUMBER);
    (void)g_strlcpy(text + OWNER_AT, "0000000", SHORT_NUMBER);
    (void)g_strlcpy(text + GROUP_AT, "0000000", SHORT_NUMBER);

    if (size >> 33) {
        head[SIZE_AT] = BINARY_NUMBER;
        bytes_put_be(head + TIME_AT - 8, 8, size);
    } else {
        (void)g_snprintf(text + SIZE_AT, LONG_NUMBER, "%011" G_GINT64_MODIFIER "o", size);
    }

    (void)g_snprintf(text + TIME_AT, LONG_NUMBER, "%011" G_GINT64_MODIFIER "o", (guint64)time);
    head[TYPE_AT] = '0';
    (void)g_strlcpy(text + MAGIC_AT, "ustar", SHORT_NUMBER);
    head[MAGIC_AT + 6] = head[MAGIC_AT + 7] = '0';

    (void)g_snprintf(text + SUM_AT, SHORT_NUMBER, "%06o", tar_header_checksum(head));
    head[TYPE_AT - 1] = ' ';
}

/* ---- the list of members ---- */

static const Member *find_tar_member(const Ova *ova, const char *name)
{
    ARRAY_EACH (const Member, member, ova->members)
        if (g_str_equal(member->name, name))
            return member;
    return NULL;
}

/* Feeds libarchive one block at a time, so that it reads nothing but the headers. */
typedef struct {
    ImportFile *file;
    guint64 offset;
    size_t header_bytes; /* read for the current member */
    guint8 block[OVA_BLOCK];
    GError *error;
} HeaderSource;

typedef struct archive TarReader;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(TarReader, archive_read_free)

static la_ssize_t read_header_block(TarReader *tar, void *user, const void **block)
{
    HeaderSource *source = user;
    *block = source->block;
    if (source->offset >= source->file->size)
        return 0;

    if (!source->error && source->header_bytes > HEADERS_MAX)
        wire_error_set(&source->error, WIRE_ERROR_LIMIT,
                       "%s has a tar header of more than %d KiB", source->file->name,
                       EXTENSION_MAX >> 10);
    if (source->error || !import_file_read(source->file, source->offset, source->block,
                                           OVA_BLOCK, &source->error))
        return ARCHIVE_FATAL;

    source->offset += OVA_BLOCK;
    source->header_bytes += OVA_BLOCK;
    return OVA_BLOCK;
}

static la_int64_t skip_member_data(TarReader *tar, void *user, la_int64_t length)
{
    ((HeaderSource *)user)->offset += (guint64)length;
    return length;
}

/* begin: the offset of the member's data in the archive. */
static gboolean add_tar_member(Ova *ova, struct archive_entry *entry, guint64 begin,
                               GError **error)
{
    const char *archive = ova->base.name, *name = archive_entry_pathname(entry);
    const guint64 size = (guint64)archive_entry_size(entry);
    g_autofree char *clean =
        name && strlen(name) <= IMPORT_NAME_MAX ? import_normalize_relative_path(name) : NULL;
    if (!clean)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is refused: the path of its member %.200s leads out of it",
                         archive, name ? name : "");

    if (archive_entry_filetype(entry) == AE_IFDIR)
        return TRUE;
    if (archive_entry_sparse_count(entry))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s was packed with tar --sparse: unpack it with 'tar xf', and import "
                         "the .ovf file",
                         archive);
    if (archive_entry_filetype(entry) != AE_IFREG || archive_entry_hardlink(entry))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is refused: its member %s is a link or a device", archive, name);
    if (begin > ova->archive->size || size > ova->archive->size - begin)
        return import_fail_truncated(archive, error);
    if (find_tar_member(ova, clean))
        return wire_fail(error, WIRE_ERROR_PARSE, "%s is refused: it has %s twice", archive,
                         name);

    const Member member = {g_steal_pointer(&clean), begin, size};
    g_array_append_val(ova->members, member);
    return TRUE;
}

/* Not all programs write the zero blocks that end a tar. A member lost to truncation is
 * reported when it is opened. */
static gboolean read_tar_member_headers(Ova *ova, GError **error)
{
    HeaderSource source = {.file = ova->archive};
    g_autoptr(TarReader) tar = archive_read_new();
    int status = archive_read_set_format(tar, ARCHIVE_FORMAT_TAR);
    if (status == ARCHIVE_OK)
        status =
            archive_read_open2(tar, &source, NULL, read_header_block, skip_member_data, NULL);

    for (guint count = 0; status == ARCHIVE_OK; count++) {
        struct archive_entry *entry;
        status = archive_read_next_header(tar, &entry);
        /* A name that is not ASCII causes a warning, and keeps its bytes. */
        if (status == ARCHIVE_WARN)
            status = ARCHIVE_OK;
        if (status != ARCHIVE_OK)
            break;

        if (count == ENTRIES_MAX || ova->members->len == OVA_MEMBERS_MAX)
            return wire_fail(error, WIRE_ERROR_LIMIT, "the archive %s has more than %d entries",
                             ova->base.name, OVA_MEMBERS_MAX);
        if (!add_tar_member(ova, entry, (guint64)archive_filter_bytes(tar, 0), error))
            return FALSE;
        source.header_bytes = 0;
    }

    if (source.error)
        return wire_pass(error, &source.error);
    if (status != ARCHIVE_EOF)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is damaged at byte %" G_GUINT64_FORMAT ": copy it again",
                         ova->base.name, source.offset - source.header_bytes);
    return TRUE;
}

/* ---- the ImportOrigin interface: opening the archive's members ---- */

typedef struct {
    ImportFile base;
    guint64 begin;
} MemberFile;

static gboolean read_archive_member(ImportFile *file, guint64 offset, void *data, size_t length,
                                    GError **error)
{
    return import_file_read(((Ova *)file->origin)->archive,
                            ((MemberFile *)file)->begin + offset, data, length, error);
}

static ImportFile *open_ova_member(ImportOrigin *origin, const char *name, GError **error)
{
    static const ImportFileOps ops = {.read = read_archive_member};
    const Member *member = find_tar_member((Ova *)origin, name);
    if (!member)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "there is no file %s in %s", name,
                              origin->name);

    MemberFile *file = import_file_new(sizeof *file, &ops, name, member->size);
    file->begin = member->begin;
    file->base.origin = import_origin_ref(origin);
    return &file->base;
}

static GStrv list_members(ImportOrigin *origin, const char *folder, GError **error)
{
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    g_autofree char *prefix = g_strconcat(folder, *folder ? "/" : "", NULL);
    ARRAY_EACH (const Member, member, ((Ova *)origin)->members) {
        if (!g_str_has_prefix(member->name, prefix))
            continue;
        const char *path = member->name + strlen(prefix);
        g_autofree char *name = g_strndup(path, strcspn(path, "/"));
        g_strv_builder_add(names, name);
    }
    return g_strv_builder_end(names);
}

static void ova_clear(ImportOrigin *origin)
{
    ARRAY_EACH (Member, member, ((Ova *)origin)->members)
        g_free(member->name);
    g_array_unref(((Ova *)origin)->members);
    import_file_unref(((Ova *)origin)->archive);
}

ImportOrigin *ova_open(ImportFile *archive, GError **error)
{
    static const ImportOriginOps ops = {open_ova_member, list_members, ova_clear};
    g_autoptr(ImportOrigin) origin = import_origin_new(sizeof(Ova), &ops, archive->name);
    Ova *ova = (Ova *)origin;
    ova->archive = import_file_ref(archive);
    ova->members = g_array_new(FALSE, FALSE, sizeof(Member));

    /* In other locales libarchive recodes or normalizes names, which the OVF file refers to. */
    locale_t plain = newlocale(LC_ALL_MASK, "C", NULL), previous = uselocale(plain);
    const gboolean ok = read_tar_member_headers(ova, error);
    (void)uselocale(previous);
    freelocale(plain);
    return ok ? g_steal_pointer(&origin) : NULL;
}

/* The tar of macOS adds ._NAME with the attributes of NAME. */
const char *ova_find_by_suffix(const ImportOrigin *origin, const char *ending)
{
    ARRAY_EACH (const Member, member, ((const Ova *)origin)->members) {
        const char *name = member->name;
        g_autofree char *lower = g_ascii_strdown(name, -1);
        if (g_str_has_suffix(lower, ending) && !g_str_has_prefix(name, "._") &&
            !strstr(name, "/._"))
            return name;
    }
    return NULL;
}
