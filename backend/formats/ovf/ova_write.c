#include "backend/formats/ovf/ova_write.h"

#include "backend/base/each.h"
#include "backend/formats/efi_boot.h"
#include "backend/formats/ovf/ova.h"
#include "backend/formats/ovf/write.h"
#include "backend/formats/vmdk/write.h"

#include <openssl/evp.h>
#include <string.h>

enum { STEM_MAX = 64, DIGEST = 32 };

typedef struct {
    const OvaOutput *output;
    gint64 time;
    guint64 at;          /* output offset of the next byte */
    GByteArray *pending; /* output not yet written, which ends at offset `at` */
    EVP_MD_CTX *sum;     /* checksum of the current member */
} Writer;

G_DEFINE_AUTOPTR_CLEANUP_FUNC(EVP_MD_CTX, EVP_MD_CTX_free)

static guint64 round_to_block(guint64 size)
{
    return (size + OVA_BLOCK - 1) / OVA_BLOCK * OVA_BLOCK;
}

static gboolean flush_output(Writer *writer, GError **error)
{
    const guint length = writer->pending->len;
    const gboolean ok =
        !length || writer->output->write(writer->output->user, writer->at - length,
                                         writer->pending->data, length, error);
    g_byte_array_set_size(writer->pending, 0);
    return ok;
}

static gboolean put_bytes(Writer *writer, const guint8 *data, size_t length, GError **error)
{
    for (size_t piece; length > 0; data += piece, length -= piece) {
        piece = MIN(length, OVA_WRITE_MAX - writer->pending->len);
        g_byte_array_append(writer->pending, data, (guint)piece);
        writer->at += piece;
        if (writer->pending->len == OVA_WRITE_MAX && !flush_output(writer, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean seek_to(Writer *writer, guint64 at, GError **error)
{
    const gboolean ok = flush_output(writer, error);
    writer->at = at;
    return ok;
}

static gboolean put_tar_header(Writer *writer, const char *name, guint64 size, GError **error)
{
    guint8 head[OVA_BLOCK];
    ova_write_tar_header(head, name, size, writer->time);
    return put_bytes(writer, head, sizeof head, error);
}

static gboolean write_text_file_to_tar(Writer *writer, const char *name, const GString *text,
                                       GError **error)
{
    static const guint8 zeros[OVA_BLOCK];
    if (!put_tar_header(writer, name, text->len, error))
        return FALSE;
    if (!put_bytes(writer, (const guint8 *)text->str, text->len, error))
        return FALSE;
    return put_bytes(writer, zeros, round_to_block(text->len) - text->len, error);
}

static void append_manifest_digest(GString *manifest, const char *name, const guint8 *digest)
{
    g_string_append_printf(manifest, "SHA256(%s)= ", name);
    for (size_t i = 0; i < DIGEST; i++)
        g_string_append_printf(manifest, "%02x", digest[i]);
    g_string_append_c(manifest, '\n');
}

static gboolean write_and_hash(gpointer user, const void *data, size_t length, GError **error)
{
    Writer *writer = user;
    (void)EVP_DigestUpdate(writer->sum, data, length);
    return put_bytes(writer, data, length, error);
}

/* A VMDK ends with a whole sector, and so needs no padding. */
static gboolean write_disk_as_vmdk_to_ova(Writer *writer, OvfDisk *disk, ImportFile *content,
                                          VmdkOutput output, GString *manifest, GError **error)
{
    const guint64 head = writer->at;
    guint8 digest[DIGEST];

    (void)EVP_DigestInit_ex(writer->sum, EVP_sha256(), NULL);
    if (!seek_to(writer, head + OVA_BLOCK, error))
        return FALSE;
    if (!vmdk_write(content, &output, error))
        return FALSE;

    const guint64 end = writer->at;
    disk->file_size = end - head - OVA_BLOCK;
    (void)EVP_DigestFinal_ex(writer->sum, digest, NULL);
    append_manifest_digest(manifest, disk->file, digest);

    if (!seek_to(writer, head, error))
        return FALSE;
    if (!put_tar_header(writer, disk->file, disk->file_size, error))
        return FALSE;
    return seek_to(writer, end, error);
}

static gboolean write_disks_to_ova(Writer *writer, GArray *disks, GHashTable *contents,
                                   GString *manifest, GError **error)
{
    const OvaOutput *whole = writer->output;
    VmdkOutput output = {write_and_hash, writer, .job = whole->job, .to = whole->from};
    double all = 0;
    ARRAY_EACH (const OvfDisk, disk, disks)
        all += (double)disk->capacity;

    ARRAY_EACH (OvfDisk, disk, disks) {
        output.name = disk->file;
        output.from = output.to;
        output.to += (whole->to - whole->from) * (double)disk->capacity / MAX(all, 1);
        if (!write_disk_as_vmdk_to_ova(writer, disk, g_hash_table_lookup(contents, disk->disk),
                                       output, manifest, error))
            return FALSE;
    }
    return TRUE;
}

static void ovf_disk_free_fields(gpointer disk)
{
    g_free(((OvfDisk *)disk)->file);
}

/* Lists the disks, each with the maximum file_size, to reserve room for the OVF descriptor. */
static GArray *list_disks(const GuestSpec *spec, GHashTable *contents, const char *stem)
{
    GArray *disks = g_array_new(FALSE, FALSE, sizeof(OvfDisk));
    g_array_set_clear_func(disks, ovf_disk_free_fields);
    for (const GuestDiskSpec *one = spec->disks; one; one = one->next) {
        const ImportFile *content = g_hash_table_lookup(contents, one);
        if (!content)
            continue;
        const OvfDisk disk = {one, g_strdup_printf("%s-disk%u.vmdk", stem, disks->len + 1),
                              vmdk_round_up_capacity(content->size), G_MAXUINT64};
        g_array_append_val(disks, disk);
    }
    return disks;
}

gboolean ova_write(const GuestSpec *spec, GHashTable *contents, GBytes *nvram,
                   const char *firewall, const OvaOutput *output, guint64 *size, GError **error)
{
    static const guint8 end[2 * OVA_BLOCK];
    guint8 digest[DIGEST] = {0};
    g_autoptr(GByteArray) pending = g_byte_array_new();
    g_autoptr(EVP_MD_CTX) sum = EVP_MD_CTX_new();
    Writer writer = {output, g_get_real_time() / G_USEC_PER_SEC, 0, pending, sum};
    g_autoptr(GBytes) efi_boot = nvram ? efi_boot_read_variables(nvram) : NULL;
    const OvfExtras extras = {efi_boot, firewall && *firewall ? firewall : NULL};

    g_autofree char *stem = g_strcanon(g_strndup(spec->name, STEM_MAX),
                                       G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-", '_');
    g_autofree char *ovf_name = g_strconcat(stem, ".ovf", NULL),
                    *manifest_name = g_strconcat(stem, ".mf", NULL);
    g_autoptr(GArray) disks = list_disks(spec, contents, stem);
    const OvfDisk *all = (OvfDisk *)(void *)disks->data;

    g_autofree char *longest = ovf_write(spec, all, disks->len, extras);
    g_autoptr(GString) manifest = g_string_new(NULL), sums = g_string_new(NULL);
    append_manifest_digest(manifest, ovf_name, digest);
    for (guint i = 0; i < disks->len; i++)
        append_manifest_digest(manifest, all[i].file, digest);
    writer.at =
        OVA_BLOCK + round_to_block(strlen(longest)) + OVA_BLOCK + round_to_block(manifest->len);

    if (!write_disks_to_ova(&writer, disks, contents, sums, error))
        return FALSE;
    if (!put_bytes(&writer, end, sizeof end, error))
        return FALSE;
    *size = writer.at;

    g_autofree char *text = ovf_write(spec, all, disks->len, extras);
    g_autoptr(GString) descriptor = g_string_new(text);
    while (descriptor->len < strlen(longest))
        g_string_append_c(descriptor, '\n');
    (void)EVP_Digest(descriptor->str, descriptor->len, digest, NULL, EVP_sha256(), NULL);
    append_manifest_digest(g_string_truncate(manifest, 0), ovf_name, digest);
    g_string_append(manifest, sums->str);

    if (!seek_to(&writer, 0, error))
        return FALSE;
    if (!write_text_file_to_tar(&writer, ovf_name, descriptor, error))
        return FALSE;
    if (!write_text_file_to_tar(&writer, manifest_name, manifest, error))
        return FALSE;
    if (!flush_output(&writer, error))
        return FALSE;

    ovf_warn_of_export_losses(spec, extras, output->job);
    return TRUE;
}
