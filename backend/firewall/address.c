#include "backend/firewall/address.h"

#include "backend/base/each.h"

#include <arpa/inet.h>
#include <string.h>

enum { SIZE = sizeof(FirewallAddress) };

static int compare_addresses(const FirewallAddress *a, const FirewallAddress *b)
{
    return memcmp(a->bytes, b->bytes, SIZE);
}

/* step: 1 or -1. */
static FirewallAddress adjacent_address(FirewallAddress address, int step)
{
    for (int i = SIZE - 1; i >= 0; i--) {
        address.bytes[i] = (guint8)(address.bytes[i] + step);
        if (address.bytes[i] != (step > 0 ? 0 : 0xff))
            break;
    }
    return address;
}

static size_t ip_buffer_padding_length(int family)
{
    return SIZE - (family == 4 ? 4 : 16);
}

static gboolean parse_address(const char *text, size_t length, int family,
                              FirewallAddress *address)
{
    g_autofree char *word = g_strndup(text, length);
    *address = (FirewallAddress){{0}};
    return inet_pton(family == 4 ? AF_INET : AF_INET6, word,
                     address->bytes + ip_buffer_padding_length(family)) == 1;
}

gboolean firewall_range_parse(const char *text, FirewallRange *range)
{
    size_t length = strcspn(text, "/-");
    FirewallRange made = {.family = strchr(text, ':') ? 6 : 4};
    guint64 bits = made.family == 4 ? 32 : 128, prefix = bits;
    if (!parse_address(text, length, made.family, &made.first))
        return FALSE;

    FirewallAddress last = made.first;
    const char *rest = text + length + 1;
    if (text[length] == '-' && (!parse_address(rest, strlen(rest), made.family, &last) ||
                                compare_addresses(&last, &made.first) < 0))
        return FALSE;
    if (text[length] == '/' && !g_ascii_string_to_unsigned(rest, 10, 0, bits, &prefix, NULL))
        return FALSE;

    for (guint64 bit = 0; bit < bits - prefix; bit++) {
        made.first.bytes[SIZE - 1 - bit / 8] &= (guint8) ~(1u << bit % 8);
        last.bytes[SIZE - 1 - bit / 8] |= (guint8)(1u << bit % 8);
    }

    made.end = adjacent_address(last, 1);
    *range = made;
    return TRUE;
}

FirewallAddress firewall_range_last_address(const FirewallRange *range)
{
    return adjacent_address(range->end, -1);
}

char *firewall_range_print(const FirewallRange *range)
{
    const FirewallAddress last = firewall_range_last_address(range);
    char texts[2][INET6_ADDRSTRLEN] = {"", ""};
    int family = range->family == 4 ? AF_INET : AF_INET6;
    size_t offset = ip_buffer_padding_length(range->family);

    (void)inet_ntop(family, range->first.bytes + offset, texts[0], sizeof texts[0]);
    (void)inet_ntop(family, last.bytes + offset, texts[1], sizeof texts[1]);

    return compare_addresses(&range->first, &last) == 0
               ? g_strdup(texts[0])
               : g_strconcat(texts[0], "-", texts[1], NULL);
}

gboolean firewall_link_local_from_mac(const char *mac, FirewallRange *range)
{
    if (!mac || strlen(mac) != 17)
        return FALSE;
    g_autofree char *text = g_strdup_printf("fe80::%c%x%.2s:%.2sff:fe%.2s:%.2s%.2s", mac[0],
                                            (guint)g_ascii_xdigit_value(mac[1]) ^ 2, mac + 3,
                                            mac + 6, mac + 9, mac + 12, mac + 15);
    return firewall_range_parse(text, range);
}

/* ---- sets ---- */

GArray *firewall_ip_ranges_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(FirewallRange));
}

/* Sorts a network before those it contains. Of two equal ranges, the excluded one is last. */
static int compare_ranges_outermost_first(gconstpointer one, gconstpointer other)
{
    const FirewallRange *a = one, *b = other;
    int order = a->family != b->family ? a->family - b->family
                                       : compare_addresses(&a->first, &b->first);
    if (order == 0)
        order = compare_addresses(&b->end, &a->end);
    return order ? order : a->excluded - b->excluded;
}

/* Appends the range from *cursor up to end, unless the enclosing range `around` is excluded.
 * Advances the cursor to end. */
static void append_range_unless_excluded(GArray *flat, const FirewallRange *around,
                                         FirewallAddress *cursor, const FirewallAddress *end)
{
    FirewallRange *last = flat->len ? &g_array_index(flat, FirewallRange, flat->len - 1) : NULL;
    const FirewallRange piece = {around->family, *cursor, *end};
    if (compare_addresses(cursor, end) >= 0)
        return;

    *cursor = *end;
    if (around->excluded)
        return;

    if (last && last->family == piece.family &&
        compare_addresses(&last->end, &piece.first) == 0)
        last->end = piece.end;
    else
        g_array_append_val(flat, piece);
}

void firewall_ranges_flatten(GArray *ranges)
{
    g_autoptr(GArray) flat = firewall_ip_ranges_new();
    g_autoptr(GPtrArray) open = g_ptr_array_new(); /* enclosing ranges, outermost first */
    FirewallAddress cursor = {{0}};

    g_array_sort(ranges, compare_ranges_outermost_first);
    for (guint i = 0; i <= ranges->len; i++) {
        FirewallRange *next = i < ranges->len ? &g_array_index(ranges, FirewallRange, i) : NULL;
        while (open->len > 0) {
            const FirewallRange *inner = open->pdata[open->len - 1];
            gboolean ends = !next || next->family != inner->family ||
                            compare_addresses(&inner->end, &next->first) <= 0;
            append_range_unless_excluded(flat, inner, &cursor,
                                         ends ? &inner->end : &next->first);
            if (!ends)
                break;
            (void)g_ptr_array_remove_index(open, open->len - 1);
        }

        if (next) {
            cursor = next->first;
            g_ptr_array_add(open, next);
        }
    }

    (void)g_array_append_vals(g_array_set_size(ranges, 0), flat->data, flat->len);
}

gboolean firewall_ranges_contain(const GArray *ranges, const FirewallRange *one)
{
    ARRAY_EACH (const FirewallRange, range, ranges)
        if (range->family == one->family &&
            compare_addresses(&range->first, &one->first) <= 0 &&
            compare_addresses(&one->first, &range->end) < 0)
            return TRUE;
    return FALSE;
}
