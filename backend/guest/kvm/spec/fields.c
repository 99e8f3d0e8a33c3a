#include "backend/guest/kvm/spec/fields.h"

#include "backend/wire/message.h"

/* Returns NULL if the XML has no valid value. */
static json_t *read_field_value_from_xml(const KvmField *row, const xmlNode *element)
{
    const char *text = row->attribute ? kvm_xml_attribute(element, row->attribute)
                                      : kvm_xml_get_element_text(element);
    guint64 number;
    if (row->form == KVM_PRESENT)
        return json_boolean(element != NULL);
    if (!text || row->field.type == WIRE_MEMBER_STRING)
        return text ? wire_json_string_new(text) : NULL;
    if (row->field.type == WIRE_MEMBER_BOOLEAN)
        return json_boolean(g_str_equal(text, row->yes));

    if (!kvm_xml_parse_number(text, &number) || number > G_MAXINT64 / 2048)
        return NULL;
    return json_integer(
        (json_int_t)(row->form == KVM_MEGABYTES ? (number * 1024 + 500000) / 1000000 : number));
}

void kvm_fields_read_from_xml(const KvmField *rows, xmlNode *element, GuestSpec *spec,
                              void *object)
{
    for (const KvmField *row = rows; row->field.name; row++) {
        json_t *value =
            row->path
                ? read_field_value_from_xml(row, kvm_edit_find_element(element, row->path))
                : NULL;
        if (value)
            (void)guest_field_set(spec, &row->field, object, value);
        if (row->read)
            row->read(element, spec);
    }
}

static char *format_field_for_xml(const KvmField *row, const json_t *value)
{
    json_int_t number = json_integer_value(value);
    if (row->field.type == WIRE_MEMBER_BOOLEAN)
        return g_strdup(json_is_true(value) ? row->yes : row->no);
    if (!json_is_integer(value))
        return g_strdup(json_string_value(value));
    return g_strdup_printf("%" JSON_INTEGER_FORMAT,
                           row->form == KVM_MEGABYTES ? number * 1000000 / 1024 : number);
}

static void write_field_to_xml(const KvmField *row, xmlNode *top, const json_t *value)
{
    g_autofree char *text = format_field_for_xml(row, value);
    gboolean is_set = row->form == KVM_PRESENT ? json_is_true(value) : text != NULL;
    xmlNode *element = is_set ? kvm_edit_ensure_element(top, row->path)
                              : kvm_edit_find_element(top, row->path);
    if (element && row->attribute)
        kvm_edit_set_attr(element, row->attribute, text);
    else if (text)
        kvm_edit_set_text(element, "", "%s", text);

    /* Remove the elements that have become empty, since libvirt rejects those. */
    for (gboolean goes = !row->attribute; element && element != top && !is_set; goes = FALSE) {
        xmlNode *above = element->parent;
        if (!goes && (element->properties || xmlFirstElementChild(element)))
            break;
        kvm_edit_remove_xml_node(element);
        element = above;
    }
}

void kvm_fields_write_to_xml(const KvmField *rows, const GuestSpecPart *part, xmlNode *element,
                             const void *old, const void *object)
{
    for (const KvmField *row = rows; row->field.name; row++) {
        if (!guest_field_differs(&row->field, old, object) ||
            g_strv_contains(part->fixed, row->field.name))
            continue;

        g_autoptr(json_t) value = guest_field_get(&row->field, object);
        if (row->write)
            row->write(element, object);
        else
            write_field_to_xml(row, element, value);
    }
}
