#include "backend/backup/pxar/private.h"
#include "backend/base/bytes.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <string.h>

guint64 archive_get_le64(const guint8 *at)
{
    return bytes_get_le(at, 8);
}

void archive_put_le64(GByteArray *bytes, guint64 number)
{
    number = GUINT64_TO_LE(number);
    g_byte_array_append(bytes, (const guint8 *)&number, sizeof number);
}

void archive_put_item_header(GByteArray *items, guint64 type, guint64 length)
{
    archive_put_le64(items, type);
    archive_put_le64(items, ITEM_HEAD + length);
}

void archive_put_item(GByteArray *items, guint64 type, const void *content, size_t length)
{
    archive_put_item_header(items, type, length);
    g_byte_array_append(items, content, (guint)length);
}

void archive_put_le64_array_item(GByteArray *items, guint64 type, const guint64 *numbers,
                                 size_t count)
{
    archive_put_item_header(items, type, count * sizeof *numbers);
    for (size_t i = 0; i < count; i++)
        archive_put_le64(items, numbers[i]);
}

static EVP_MAC_CTX *get_thread_siphash_context(void)
{
    static GPrivate cached = G_PRIVATE_INIT((GDestroyNotify)EVP_MAC_CTX_free);
    EVP_MAC_CTX *context = g_private_get(&cached);
    if (!context) {
        EVP_MAC *siphash = EVP_MAC_fetch(NULL, "SIPHASH", NULL);
        context = siphash ? EVP_MAC_CTX_new(siphash) : NULL;
        EVP_MAC_free(siphash);
        if (!context)
            g_error("OpenSSL does not support SipHash");
        g_private_set(&cached, context);
    }
    return context;
}

guint64 archive_name_hash(const char *name)
{
    guint8 key[16], hash[8] = {0};
    size_t size = sizeof hash, length;
    bytes_put_le(key, 8, 0x83ac3f1cfbb450db);
    bytes_put_le(key + 8, 8, 0xaa4f1b6879369fbd);

    OSSL_PARAM parameters[] = {OSSL_PARAM_construct_size_t(OSSL_MAC_PARAM_SIZE, &size),
                               OSSL_PARAM_construct_end()};
    EVP_MAC_CTX *context = get_thread_siphash_context();
    (void)(EVP_MAC_init(context, key, sizeof key, parameters) &&
           EVP_MAC_update(context, (const guint8 *)name, strlen(name)) &&
           EVP_MAC_final(context, hash, &length, sizeof hash));
    return archive_get_le64(hash);
}

static gint compare_rows(gconstpointer a, gconstpointer b)
{
    guint64 first = ((const GoodbyeRow *)a)->hash, second = ((const GoodbyeRow *)b)->hash;
    return first < second ? -1 : first > second;
}

/* The children of node i are 2i+1 and 2i+2; walking the tree from left to right meets the
 * rows in their sorted order. */
static void build_goodbye_search_tree(const GoodbyeRow *sorted, guint *next, GoodbyeRow *tree,
                                      guint node, guint count)
{
    if (node >= count)
        return;
    build_goodbye_search_tree(sorted, next, tree, 2 * node + 1, count);
    tree[node] = sorted[(*next)++];
    build_goodbye_search_tree(sorted, next, tree, 2 * node + 2, count);
}

void archive_goodbye_build_tree(GArray *rows)
{
    guint next = 0;
    g_array_sort(rows, compare_rows);
    g_autofree GoodbyeRow *sorted = g_memdup2(rows->data, rows->len * sizeof(GoodbyeRow));
    build_goodbye_search_tree(sorted, &next, (GoodbyeRow *)(void *)rows->data, 0, rows->len);
}
