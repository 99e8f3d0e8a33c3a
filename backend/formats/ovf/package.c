#include "backend/formats/ovf/package.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"

#include <openssl/evp.h>

/* A file is hashed as it is read, as long as no read skips GAP_MAX bytes or more. Whatever
 * remains is hashed at the end. */
enum { PIECE = 1 << 20, GAP_MAX = 8 << 20 };

/* A line of the manifest. */
typedef struct {
    const EVP_MD *kind;
    char *expected;      /* hexadecimal */
    char *opened;        /* name of the checksummed file; NULL until it is opened */
    EVP_MD_CTX *context; /* NULL once verified */
    guint64 hashed;      /* bytes hashed so far */
} ManifestChecksum;

typedef struct {
    ImportOrigin base;
    ImportOrigin *files;
    char *manifest;       /* file name; NULL if there is no manifest */
    GHashTable *sums;     /* keyed by lower-case file name */
    GHashTable *unlisted; /* opened files that the manifest does not list */
} Package;

static void checksum_free(gpointer data)
{
    ManifestChecksum *sum = data;
    EVP_MD_CTX_free(sum->context);
    g_free(sum->expected);
    g_free(sum->opened);
    g_free(sum);
}

static ManifestChecksum *find_checksum(const Package *package, const char *name)
{
    g_autofree char *key = g_ascii_strdown(name, -1);
    return g_hash_table_lookup(package->sums, key);
}

/* ---- a file that is checksummed while it is read ---- */

typedef struct {
    ImportFile base;
    ImportFile *file;
    ManifestChecksum *sum; /* may be NULL */
} HashedFile;

static gboolean hash_file_up_to(ManifestChecksum *sum, ImportFile *file, guint64 end,
                                const Job *job, GError **error)
{
    g_autofree guint8 *piece = end > sum->hashed ? g_malloc(PIECE) : NULL;
    g_autofree char *activity = job ? g_strconcat("checking ", file->name, NULL) : NULL;

    while (sum->hashed < end) {
        const size_t length = MIN(end - sum->hashed, PIECE);
        job_report_progress(job, -1, activity);
        if (!job_may_continue(job, error) ||
            !import_file_read(file, sum->hashed, piece, length, error))
            return FALSE;
        (void)EVP_DigestUpdate(sum->context, piece, length);
        sum->hashed += length;
    }
    return TRUE;
}

static gboolean hashed_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                                 GError **error)
{
    const HashedFile *wrapper = (HashedFile *)file;
    ManifestChecksum *sum = wrapper->sum;
    const gboolean follows =
        sum && sum->context && offset + length > sum->hashed && offset <= sum->hashed + GAP_MAX;

    if ((follows && !hash_file_up_to(sum, wrapper->file, offset, NULL, error)) ||
        !import_file_read(wrapper->file, offset, data, length, error))
        return FALSE;

    if (follows) {
        const size_t known = sum->hashed - offset;
        (void)EVP_DigestUpdate(sum->context, (char *)data + known, length - known);
        sum->hashed = offset + length;
    }
    return TRUE;
}

static gboolean hashed_file_find_data_extent(ImportFile *file, guint64 offset, guint64 *begin,
                                             guint64 *end, GError **error)
{
    return import_file_find_data_extent(((HashedFile *)file)->file, offset, begin, end, error);
}

static void hashed_file_clear(ImportFile *file)
{
    import_file_unref(((HashedFile *)file)->file);
}

/* Takes ownership of file. */
static ImportFile *wrap_in_checksumming_file(Package *package, ImportFile *file)
{
    static const ImportFileOps ops = {hashed_file_read, hashed_file_find_data_extent,
                                      hashed_file_clear};
    HashedFile *wrapper = import_file_new(sizeof *wrapper, &ops, file->name, file->size);
    ManifestChecksum *sum = wrapper->sum = find_checksum(package, file->name);
    wrapper->file = file;
    wrapper->base.origin = import_origin_ref(&package->base);

    if (sum && !sum->opened) {
        sum->opened = g_strdup(file->name);
        sum->context = EVP_MD_CTX_new();
        (void)EVP_DigestInit_ex(sum->context, sum->kind, NULL);
    }
    return &wrapper->base;
}

/* ---- a file in chunks, of which one is open at a time ---- */

typedef struct {
    ImportFile base;
    GArray *ends; /* of guint64 */
    ImportFile *chunk;
    guint position;
} JoinedFile;

static ImportFile *open_chunk(Package *package, const char *name, guint position,
                              GError **error)
{
    g_autofree char *chunk = g_strdup_printf("%s.%09u", name, position);
    ImportFile *file = package->files->ops->open(package->files, chunk, error);
    if (file && !file->origin)
        file->origin = import_origin_ref(package->files);
    return file ? wrap_in_checksumming_file(package, file) : NULL;
}

static gboolean chunked_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                                  GError **error)
{
    JoinedFile *joined = (JoinedFile *)file;
    const guint64 *ends = (guint64 *)(void *)joined->ends->data;
    for (guint position = 0; length > 0; position++) {
        if (offset >= ends[position])
            continue;

        if (!joined->chunk || joined->position != position) {
            import_file_unref(joined->chunk);
            joined->chunk = open_chunk((Package *)file->origin, file->name, position, error);
            joined->position = position;
        }

        const size_t piece = MIN(length, ends[position] - offset);
        if (!joined->chunk ||
            !import_file_read(joined->chunk, offset - (position ? ends[position - 1] : 0), data,
                              piece, error))
            return FALSE;

        data = (char *)data + piece;
        offset += piece;
        length -= piece;
    }
    return TRUE;
}

static void chunked_ovf_file_clear(ImportFile *file)
{
    import_file_unref(((JoinedFile *)file)->chunk);
    g_array_unref(((JoinedFile *)file)->ends);
}

/* Fails with WIRE_ERROR_NOT_FOUND if the first chunk does not exist. */
static ImportFile *open_chunks_as_one_file(Package *package, const char *name, GError **error)
{
    static const ImportFileOps ops = {.read = chunked_file_read,
                                      .clear = chunked_ovf_file_clear};
    g_autoptr(ImportFile) file = import_file_new(sizeof(JoinedFile), &ops, name, 0);
    GArray *ends = ((JoinedFile *)file)->ends = g_array_new(FALSE, FALSE, sizeof(guint64));
    file->origin = import_origin_ref(&package->base);

    while (ends->len <= OVF_CHUNKS_MAX) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(ImportFile) chunk = open_chunk(package, name, ends->len, &failure);
        g_autofree char *listed = g_strdup_printf("%s.%09u", name, ends->len);
        if (!chunk && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND && ends->len) {
            if (!find_checksum(package, listed))
                return g_steal_pointer(&file);
            return wire_fail_null(error, WIRE_ERROR_PARSE, "the chunk %s is missing", listed);
        }
        if (!chunk)
            return wire_pass_null(error, &failure);

        file->size += MIN(chunk->size, G_MAXUINT64 / (OVF_CHUNKS_MAX + 1));
        g_array_append_val(ends, file->size);
    }
    return wire_fail_null(error, WIRE_ERROR_LIMIT, "%s has more than %d chunks", name,
                          OVF_CHUNKS_MAX);
}

/* ---- the ImportOrigin interface: opening the package's files ---- */

static ImportFile *open_file_or_chunks(Package *package, const char *name, GError **error)
{
    g_autoptr(GError) not_found = NULL, failure = NULL;
    ImportFile *file = import_origin_open_file(package->files, name, &not_found);
    if (!file && wire_error_code(not_found) == WIRE_ERROR_NOT_FOUND)
        file = open_chunks_as_one_file(package, name, &failure);
    if (file)
        return file;

    if (failure && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass_null(error, &failure);
    return wire_pass_null(error, &not_found);
}

static ImportFile *ovf_package_open_file(ImportOrigin *origin, const char *name, GError **error)
{
    Package *package = (Package *)origin;
    ImportFile *file = open_file_or_chunks(package, name, error);
    g_autofree char *first = g_strconcat(name, ".000000000", NULL);
    if (file && package->manifest && !find_checksum(package, name) &&
        !find_checksum(package, first))
        (void)g_hash_table_add(package->unlisted, g_strdup(name));
    return file ? wrap_in_checksumming_file(package, file) : NULL;
}

static void ovf_package_clear(ImportOrigin *origin)
{
    Package *package = (Package *)origin;
    g_hash_table_unref(package->sums);
    g_hash_table_unref(package->unlisted);
    g_free(package->manifest);
    import_origin_unref(package->files);
}

/* Parses a manifest line such as "SHA256(web-disk1.vmdk)= 9f86d0...". */
static gboolean parse_manifest_line(Package *package, const GRegex *form, const char *line)
{
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(form, line, 0, &match))
        return !*line;

    g_auto(GStrv) parts = g_match_info_fetch_all(match);
    g_autofree char *kind = g_strconcat("SHA", parts[1], NULL);
    g_autofree char *folder = g_path_get_dirname(package->manifest);
    g_autofree char *path = g_strconcat(folder, "/", parts[2], NULL);
    g_autofree char *name = import_normalize_relative_path(path);
    if (!name)
        return TRUE; /* a file with an invalid name is never opened */

    ManifestChecksum *sum = g_new(ManifestChecksum, 1);
    *sum = (ManifestChecksum){EVP_get_digestbyname(kind), g_ascii_strdown(parts[3], -1)};
    (void)g_hash_table_insert(package->sums, g_ascii_strdown(name, -1), sum);
    return sum->kind != NULL;
}

static gboolean read_manifest(Package *package, ImportFile *file, GError **error)
{
    g_autoptr(GRegex) form =
        g_regex_new("^SHA(?:2-|-)?(1|256|384|512) *\\((.+)\\) *= *([0-9a-f]+)$",
                    G_REGEX_CASELESS | G_REGEX_RAW, 0, NULL);
    g_autoptr(GBytes) bytes = import_file_load(file, OVF_MANIFEST_MAX, error);
    if (!bytes)
        return FALSE;

    g_autofree char *text =
        text_file_decode(file->name, g_bytes_get_data(bytes, NULL), file->size, NULL, error);
    if (!text)
        return FALSE;

    g_auto(GStrv) lines = g_strsplit_set(text, "\r\n", -1);
    package->manifest = g_strdup(file->name);

    for (char **line = lines; *line; line++)
        if (!parse_manifest_line(package, form, g_strstrip(*line)))
            return wire_fail(error, WIRE_ERROR_PARSE,
                             "the manifest %s has a line that is not a SHA checksum: %.80s",
                             file->name, *line);
    return TRUE;
}

ImportOrigin *ovf_package_open(ImportOrigin *files, ImportFile *manifest, GError **error)
{
    static const ImportOriginOps ops = {.open = ovf_package_open_file,
                                        .clear = ovf_package_clear};
    g_autoptr(ImportOrigin) origin = import_origin_new(sizeof(Package), &ops, files->name);
    Package *package = (Package *)origin;
    package->files = import_origin_ref(files);
    package->sums = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, checksum_free);
    package->unlisted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    if (manifest && !read_manifest(package, manifest, error))
        return NULL;
    return g_steal_pointer(&origin);
}

static gboolean verify_checksum(Package *package, ManifestChecksum *sum, const Job *job,
                                GError **error)
{
    guint8 digest[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    g_autoptr(ImportFile) file = open_file_or_chunks(package, sum->opened, error);
    if (!file || !hash_file_up_to(sum, file, file->size, job, error))
        return FALSE;

    (void)EVP_DigestFinal_ex(sum->context, digest, &length);
    g_clear_pointer(&sum->context, EVP_MD_CTX_free);
    g_autoptr(GString) found = g_string_new(NULL);
    for (unsigned i = 0; i < length; i++)
        g_string_append_printf(found, "%02x", digest[i]);

    if (!g_str_equal(found->str, sum->expected))
        return wire_fail(
            error, WIRE_ERROR_PARSE,
            "%s does not have the checksum that %s lists: copy it again. If it was "
            "changed on purpose, import it without the manifest",
            sum->opened, package->manifest);
    return TRUE;
}

gboolean ovf_package_verify(ImportOrigin *origin, const Job *job, GError **error)
{
    Package *package = (Package *)origin;
    HASH_EACH (ManifestChecksum, sum, package->sums)
        if (sum->context && !verify_checksum(package, sum, job, error))
            return FALSE;

    HASH_EACH (const char, name, package->unlisted)
        job_warn(job, "%s was not checked: the manifest does not list it", name);
    return TRUE;
}
