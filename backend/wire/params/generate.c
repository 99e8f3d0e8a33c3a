/* generate DIRECTORY/NOUN.h... - writes the parameters of each noun's methods as structs
 * (backend/wire/struct.h), into results.h their results, and into spec.h the members
 * of a guest's spec. Runs when Gantry is built. */
#include "backend/wire/object.h"
#include "backend/wire/result.h"
#include "backend/wire/spec_rows.h"

#include <stdio.h>
#include <string.h>

static const char *struct_member_type_name(WireType type)
{
    switch (type) {
    case WIRE_TYPE_INTEGER:
    case WIRE_TYPE_BYTES:
        return "INTEGER";
    case WIRE_TYPE_BOOLEAN:
        return "BOOLEAN";
    case WIRE_TYPE_STRINGS:
        return "STRINGS";
    case WIRE_TYPE_OBJECT:
        return "JSON";
    case WIRE_TYPE_STRING:
    case WIRE_TYPE_GUEST:
    case WIRE_TYPE_TASK:
        break;
    }
    return "STRING";
}

static gboolean is_reserved_identifier(const char *name)
{
    static const char *const words[] = {"auto",   "default", "for",    "given", "linux",
                                        "long",   "short",   "static", "stdin", "stdout",
                                        "stderr", "switch",  "unix",   NULL};
    return g_strv_contains(words, name);
}

static void generate_params_x_macro(GString *header, const char *macro,
                                    const WireParameter *rows)
{
    g_string_append_printf(header, "\n#define %s(X)", macro);
    for (const WireParameter *row = rows; row->name; row++)
        g_string_append_printf(header, " \\\n    X(%s, %s%s)",
                               struct_member_type_name(row->type), row->name,
                               is_reserved_identifier(row->name) ? "_" : "");
    g_string_append_c(header, '\n');
}

static void generate_c_struct_declaration(GString *header, const char *name, const char *macro)
{
    g_string_append(header, "WIRE_STRUCT(");
    for (const char *letter = name; *letter; letter++)
        if (*letter != '_')
            g_string_append_c(header, letter == name || letter[-1] == '_'
                                          ? g_ascii_toupper(*letter)
                                          : *letter);
    g_string_append_printf(header, ", %s, %s)\n", name, macro);
}

static void append_params(GString *header, const WireMethod *method)
{
    g_autofree char *name = g_strdelimit(g_strconcat(method->name, "_params", NULL), ".", '_');
    g_autofree char *macro = g_ascii_strup(name, -1);
    generate_params_x_macro(header, macro, method->parameters);
    generate_c_struct_declaration(header, name, macro);
}

static void generate_c_struct_field(GString *header, const char *name, const char *type)
{
    const gboolean is_json = text_is_any(type, "object", "objects", "numbers");
    g_autofree char *upper = g_ascii_strup(is_json ? "json" : type, -1);
    g_string_append_printf(header, " \\\n    X(%s, %s%s)", upper, name,
                           is_reserved_identifier(name) ? "_" : "");
}

/* Emits the C struct for a method's result (`fields`, `list`) or an inventory object. */
static void generate_result_struct(GString *header, const char *noun, const char *suffix,
                                   const WireField *fields, const WireList *list,
                                   const ObjectField *member)
{
    g_autofree char *name = g_strdelimit(g_strconcat(noun, suffix, NULL), ".", '_');
    g_autofree char *macro = g_ascii_strup(name, -1);

    g_string_append_printf(header, "\n#define %s(X)", macro);
    for (const WireField *field = fields; field && field->name; field++)
        generate_c_struct_field(header, field->name,
                                field->type == WIRE_MEMBER_TEXT
                                    ? "text"
                                    : wire_struct_member_type_name(field->type));
    for (; list && list->key; list++)
        if (!strchr(list->key, '.'))
            generate_c_struct_field(header, list->key, "json");
    for (; member && member->name; member++)
        generate_c_struct_field(header, member->name, member->type);

    generate_c_struct_declaration(g_string_append_c(header, '\n'), name, macro);
}

static void generate_rpc_result_structs(GString *header)
{
    for (ObjectKind kind = 0; kind < OBJECT_LOST_GUEST; kind++)
        generate_result_struct(header, object_kind_name(kind), "_item", NULL, NULL,
                               object_kind_fields(kind));

    for (const WireMethod *method = wire_method_get_all(); method->name; method++) {
        if (method->fields || method->lists)
            generate_result_struct(header, method->name, "_result", method->fields,
                                   method->lists, NULL);
        for (const WireList *list = method->lists; list && list->key; list++)
            generate_result_struct(header, list->noun, list->single ? "" : "_item",
                                   list->fields, NULL, NULL);
    }
}

/* An unchanged header is not rewritten, so the files that include it are not recompiled. */
static gboolean write_header(const char *path, GError **error)
{
    g_autofree char *file = g_path_get_basename(path), *before = NULL;
    size_t length = strcspn(file, ".");
    g_autoptr(GString) header = g_string_new("/* Made from backend/wire/methods/. */\n"
                                             "#pragma once\n\n"
                                             "#include \"backend/wire/struct.h\"\n");

    for (const WireMethod *method = wire_method_get_all(); method->name; method++)
        if (strcspn(method->name, ".") == length && strncmp(method->name, file, length) == 0 &&
            method->parameters && method->parameters->name)
            append_params(header, method);
    if (g_str_equal(file, "results.h"))
        generate_rpc_result_structs(header);
    if (g_str_equal(file, "spec.h")) {
        generate_params_x_macro(header, "SPEC_GUEST_FIELDS", wire_spec_guest);
        generate_params_x_macro(header, "SPEC_DISK_FIELDS", wire_spec_disk);
        generate_params_x_macro(header, "SPEC_NIC_FIELDS", wire_spec_nic);
        generate_params_x_macro(header, "SPEC_DEVICE_FIELDS", wire_spec_device);
    }

    if (g_file_get_contents(path, &before, NULL, NULL) && g_str_equal(before, header->str))
        return TRUE;
    return g_file_set_contents(path, header->str, -1, error);
}

int main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    for (int i = 1; i < argc; i++)
        if (!write_header(argv[i], &error)) {
            fprintf(stderr, "%s\n", error->message);
            return 1;
        }
    return 0;
}
