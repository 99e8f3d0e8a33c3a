/* Bytes as the head of a disk image. */
#include "backend/storage/image/image.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    /* A buffer of just that size, so that a read past it is seen. */
    guint8 *head = g_memdup2(data, size);
    StorageImage image;
    storage_image_probe(head, MIN(size, STORAGE_IMAGE_HEAD), &image);
    g_assert_nonnull(image.format);
    g_assert_cmpuint(image.size, <=, G_MAXINT64);
    g_assert_cmpuint(strnlen(image.backing, sizeof image.backing), <, sizeof image.backing);

    guint8 tail[STORAGE_IMAGE_TAIL] = {0};
    if (size >= sizeof tail)
        memcpy(tail, data + size - sizeof tail, sizeof tail);
    if (size &&
        !storage_image_validate(
            &(StorageImageFile){head, MIN(size, STORAGE_IMAGE_HEAD), tail, size}, &image))
        g_assert_false(image.dependent || image.packed);

    g_free(head);
    return 0;
}
